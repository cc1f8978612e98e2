package redis

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// denied reports whether the user lacks a right. Inside a script, each version of the server has its own words for that.
func denied(err error) bool {
	return refused(err, "NOPERM") || refused(err, "The user executing the script can't") || refused(err, "ACL failure in script")
}

// keyDenial matches how each version of the server reports a key outside the user's patterns.
var keyDenial = regexp.MustCompile(`(to|can't) access .*\bkeys?\b`)

func deniedKey(err error) bool { return denied(err) && keyDenial.MatchString(err.Error()) }

// harmlessCommands returns each command that a reader or a run sends, in a form that changes nothing.
func (s *Store) harmlessCommands(readOnly bool) [][]any {
	absent := s.at("doctor/absent")

	commands := [][]any{{"TIME"}, {"GET", absent}, {"ZRANGEBYLEX", absent, "-", "+"}}
	if s.kind == "cluster" {
		commands = append(commands, []any{"EXISTS", absent}, []any{"ASKING"})
	}
	if readOnly {
		return commands
	}

	if s.replicas > 0 {
		commands = append(commands, []any{"WAIT", 0, 1})
	}

	return append(commands, [][]any{
		{"SET", absent, "", "XX"}, {"DEL", absent}, {"PERSIST", absent}, {"EVAL", "return 1", 1, absent},
		{"ZADD", absent, "XX", 0, ""}, {"ZREM", absent, ""}, {"PUBLISH", absent, ""},
	}...)
}

// aclGaps describes what the user's ACL lacks.
type aclGaps struct {
	needed []string // rules without which no job runs
	useful []string // rules without which jobs hand over later, or stop when a slot moves

	// someKeys is set if the user can access only some of the keys under the prefix. No rule is
	// suggested for that, because the restriction may be what isolates one team from another.
	someKeys bool
}

func (g aclGaps) rules() []string { return slices.Concat(g.needed, g.useful) }

// probeACL finds the gaps by sending harmless commands.
func (s *Store) probeACL(ctx context.Context, addr string, readOnly bool) (gaps aclGaps, err error) {
	commands := s.harmlessCommands(readOnly)

	answers, err := s.servers.send(ctx, addr, commands...)
	for i, answer := range answers {
		name := strings.ToLower(fmt.Sprint(commands[i][0]))

		switch refusal := asError(answer); {
		case refused(refusal, "NOAUTH"):
			return aclGaps{}, refusal
		case !denied(refusal):
		case name == "publish":
			gaps.useful = append(gaps.useful, "+publish", "+subscribe", "+unsubscribe", "'&"+s.prefix+"*'")
		case name == "asking":
			gaps.useful = append(gaps.useful, "+asking")
		case refused(refusal, "to run the"):
			gaps.needed = append(gaps.needed, "+"+name)
		default:
			gaps.someKeys = true
		}
	}

	return gaps, err
}

// deniedSharedKeys returns those of the Redis keys shared by all jobs that the user cannot access
// as a run does.
func (s *Store) deniedSharedKeys(ctx context.Context, addr, tag string) (keys []string, err error) {
	commands := [][]any{{"ZADD", s.index(tag), "XX", 0, ""}, {"GET", s.at("p/all")}, {"PERSIST", s.at("k/now")}}

	answers, err := s.servers.send(ctx, addr, commands...)
	for i, answer := range answers {
		if deniedKey(asError(answer)) {
			keys = append(keys, fmt.Sprint(commands[i][1]))
		}
	}

	return keys, err
}

// rightsRemedy names all missing rights at once. The server's refusal names only the first.
func (s *Store) rightsRemedy(ctx context.Context, addr string, refusal error) string {
	if deniedKey(refusal) {
		return s.keysRemedy()
	}

	gaps, _ := s.probeACL(ctx, addr, s.readOnly)

	first := regexp.MustCompile(`to run the '([a-z|-]+)'`).FindStringSubmatch(refusal.Error())
	if first != nil && !slices.Contains(gaps.rules(), "+"+first[1]) {
		gaps.needed = append(gaps.needed, "+"+first[1])
	}

	return s.grant(gaps.rules())
}

// keysRemedy is the advice for a user who may not access a key.
func (s *Store) keysRemedy() string {
	return fmt.Sprintf("compare the job's key and the prefix %q with the key patterns that ACL GETUSER %s shows (see docs/backends/redis.md)",
		s.prefix, s.shownUser())
}

// grant says how to add ACL rules.
func (s *Store) grant(rules []string) string {
	if len(rules) == 0 {
		return "grant the user the permissions listed in docs/backends/redis.md"
	}

	return "grant the missing permissions (see docs/backends/redis.md): ACL SETUSER " + s.shownUser() + " " + strings.Join(rules, " ")
}

// shownUser returns the user name for a suggested ACL command.
func (s *Store) shownUser() string {
	switch {
	case s.login.url.User == "":
		return "default"
	case s.login.url.CurrentPassword() == "": // then the name may be a password itself
		return "USER"
	}

	return s.login.url.User
}
