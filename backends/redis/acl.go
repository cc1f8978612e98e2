package redis

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// denied reports whether err is an ACL denial. Inside a script, the wording depends on the server's
// version.
func denied(err error) bool {
	return refused(err, "NOPERM") || refused(err, "The user executing the script can't") || refused(err, "ACL failure in script")
}

// keyDenial matches how each version of the server reports a key outside the user's patterns.
var keyDenial = regexp.MustCompile(`(to|can't) access .*\bkeys?\b`)

func deniedKey(err error) bool { return denied(err) && keyDenial.MatchString(err.Error()) }

// harmlessCommands returns every command that a run sends (or a read-only client, if readOnly is
// set), with arguments that make it a no-op.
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
	needed []string // rules without which no job can run
	// useful lists the rules without which lock handover is slower, or jobs stop during a slot
	// migration.
	useful []string

	// someKeys is set if the user can access only some of the keys under the prefix. No rule is
	// suggested for that, because the restriction may be what isolates one team from another.
	someKeys bool
}

func (g aclGaps) rules() []string { return slices.Concat(g.needed, g.useful) }

// probeACL finds missing permissions by sending harmlessCommands.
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

// deniedSharedKeys returns the Redis keys that all jobs share but that the user cannot access in
// the way a run needs.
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

// aclRemedy returns a remedy that lists all missing permissions, because the server's error names
// only the first.
func (s *Store) aclRemedy(ctx context.Context, addr string, refusal error) string {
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

// keysRemedy returns the remedy for a user who is denied access to a Redis key.
func (s *Store) keysRemedy() string {
	return fmt.Sprintf("compare the job's key and the prefix %q with the key patterns that ACL GETUSER %s shows (see docs/backends/redis.md)",
		s.prefix, s.shownUser())
}

// grant returns a remedy that shows how to add the ACL rules.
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
	case s.login.url.CurrentPassword() == "": // the "user name" may really be a password
		return "USER"
	}

	return s.login.url.User
}
