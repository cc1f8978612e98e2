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

// missingRights returns the ACL rules that the user lacks. Jobs run without the useful ones, but hand over later, or stop
// when a slot moves.
func (s *Store) missingRights(ctx context.Context, addr string, readOnly bool) (needed, useful []string, err error) {
	commands := s.harmlessCommands(readOnly)
	keys := "'~" + s.prefix + "*'"

	answers, err := s.servers.send(ctx, addr, commands...)
	for i, answer := range answers {
		name := strings.ToLower(fmt.Sprint(commands[i][0]))

		switch refusal := asError(answer); {
		case refused(refusal, "NOAUTH"):
			return nil, nil, refusal
		case !denied(refusal):
		case name == "publish":
			useful = append(useful, "+publish", "+subscribe", "+unsubscribe", "'&"+s.prefix+"*'")
		case name == "asking":
			useful = append(useful, "+asking")
		case refused(refusal, "to run the"):
			needed = append(needed, "+"+name)
		case !slices.Contains(needed, keys):
			needed = append(needed, keys)
		}
	}

	return needed, useful, err
}

// rightsRemedy names all missing rights at once. The server's refusal names only the first.
func (s *Store) rightsRemedy(ctx context.Context, addr string, refusal error) string {
	needed, useful, _ := s.missingRights(ctx, addr, s.readOnly)

	first := regexp.MustCompile(`to run the '([a-z|-]+)'`).FindStringSubmatch(refusal.Error())
	if first != nil && !slices.Contains(slices.Concat(needed, useful), "+"+first[1]) {
		needed = append(needed, "+"+first[1])
	}

	return s.grant(slices.Concat(needed, useful))
}

// grant says how to add ACL rules.
func (s *Store) grant(rules []string) string {
	if len(rules) == 0 {
		return "grant the user the permissions listed in docs/backends/redis.md"
	}

	user := s.login.url.User
	switch {
	case user == "":
		user = "default"
	case s.login.url.CurrentPassword() == "": // then it may be a password itself
		user = "USER"
	}

	return "grant the missing permissions (see docs/backends/redis.md): ACL SETUSER " + user + " " + strings.Join(rules, " ")
}
