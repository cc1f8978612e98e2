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

// clusterTag returns a document's hash tag in a cluster. The tag depends only on the lock key,
// which is the second segment of name.
func clusterTag(name string) string {
	_, rest, _ := strings.Cut(name, "/")
	key, _, _ := strings.Cut(rest, "/")

	return fmt.Sprintf("{%02x}", crc32.ChecksumIEEE([]byte(key))%tagCount)
}

// redirect returns the address in a redirection such as "MOVED 3999 10.0.0.1:6381", or "" if err is
// not a redirection of the given kind. Redis writes IPv6 addresses without brackets, and may omit
// the host if it is the same as that of from, the node that replied.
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

// followAsk is like client.send, but follows ASK redirections, which occur while a slot is
// migrating and its keys are split between two nodes. From the first redirected command on, it
// resends the commands one at a time to preserve their order.
func (s *Store) followAsk(ctx context.Context, addr string, commands ...[]any) ([]any, error) {
	answers, err := s.servers.send(ctx, addr, commands...)
	next := slices.IndexFunc(answers, func(answer any) bool { return redirect(asError(answer), "ASK", addr) != "" })
	if next < 0 || s.kind != "cluster" {
		return answers, err
	}

	for next < len(commands) {
		end := next + 1
		if end < len(commands) && commands[end][0] == "WAIT" { // WAIT must use the write's connection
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

// sendToEither sends commands to the owner of a migrating slot. If the owner replies ASK to the
// first command, it resends them all to the migration's target.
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

// doSpread sends single-key commands for arbitrary slots, using one pipeline per node. Error
// replies are returned as elements of answers.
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

// followMoved resends each command that got a MOVED reply to the slot's owner, and updates answers
// in place. from is the node that sent the original replies.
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
