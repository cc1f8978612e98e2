package redis

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"net"
	"slices"
	"strings"
)

const tagCount = 64

func clusterTags() []string {
	tags := make([]string, tagCount)
	for i := range tags {
		tags[i] = fmt.Sprintf("{%02x}", i)
	}

	return tags
}

// clusterTag returns the hash tag that a name has in a cluster. It depends on the key alone.
func clusterTag(name string) string {
	_, rest, _ := strings.Cut(name, "/")
	key, _, _ := strings.Cut(rest, "/")

	return fmt.Sprintf("{%02x}", crc32.ChecksumIEEE([]byte(key))%tagCount)
}

// redirect returns the address in a refusal like "MOVED 3999 10.0.0.1:6381", or "" if err is not of this kind. Redis writes
// IPv6 without brackets, and may leave the host out if it is that of the node from.
func redirect(err error, kind, from string) string {
	if !refused(err, kind) {
		return ""
	}

	words := strings.Fields(err.Error())
	if len(words) != 3 || words[0] != kind || !strings.Contains(words[2], ":") {
		return ""
	}

	colon := strings.LastIndexByte(words[2], ':')
	host, port := strings.Trim(words[2][:colon], "[]"), words[2][colon+1:]
	sameHost, _, _ := net.SplitHostPort(from)

	return net.JoinHostPort(cmp.Or(host, sameHost), port)
}

// followAsk is client.send for a slot that may be moving, so that each of its keys is on one of two nodes. From the first
// command that is redirected, they go one by one, which keeps their order.
func (s *Store) followAsk(ctx context.Context, addr string, commands ...[]any) ([]any, error) {
	answers, err := s.servers.send(ctx, addr, commands...)
	next := slices.IndexFunc(answers, func(answer any) bool { return redirect(asError(answer), "ASK", addr) != "" })
	if next < 0 || s.kind != "cluster" {
		return answers, err
	}

	for next < len(commands) {
		end := next + 1
		if end < len(commands) && commands[end][0] == "WAIT" { // it counts the writes of its own connection
			end++
		}

		got, err := s.sendToEither(ctx, addr, commands[next:end])
		if err != nil {
			return nil, err
		}

		copy(answers[next:], got)
		next = end
	}

	return answers, nil
}

// sendToEither sends commands to the owner of a moving slot, or to the node that the owner names for the first of them.
func (s *Store) sendToEither(ctx context.Context, owner string, commands [][]any) ([]any, error) {
	answers, err := s.servers.send(ctx, owner, commands...)
	if err != nil {
		return nil, err
	}

	target := redirect(asError(answers[0]), "ASK", owner)
	if target == "" {
		return answers, nil
	}

	answers, err = s.servers.send(ctx, target, append([][]any{{"ASKING"}}, commands...)...)
	if err != nil {
		return nil, err
	}

	return answers[1:], asError(answers[0])
}

// doSpread sends commands that have one key each, of any slots, in one pipeline per node. A refusal is returned in the place
// of its answer.
func (s *Store) doSpread(ctx context.Context, commands ...[]any) (answers []any, err error) {
	err = s.on(ctx, s.tags[0], func(addr string) (err error) {
		answers, err = s.followAsk(ctx, addr, commands...)
		if err != nil || s.kind != "cluster" {
			return err
		}

		return s.followMoved(ctx, addr, commands, answers)
	})

	return answers, err
}

// followMoved replaces each MOVED among the answers of the node from by the answer of the node that it names.
func (s *Store) followMoved(ctx context.Context, from string, commands [][]any, answers []any) error {
	byNode := map[string][]int{}
	for i, answer := range answers {
		if node := redirect(asError(answer), "MOVED", from); node != "" {
			byNode[node] = append(byNode[node], i)
		}
	}

	for node, places := range byNode {
		var some [][]any
		for _, i := range places {
			some = append(some, commands[i])
		}

		got, err := s.followAsk(ctx, node, some...)
		if err != nil {
			return s.explain(ctx, node, err)
		}

		for n, i := range places {
			answers[i] = got[n]
		}
	}

	return nil
}
