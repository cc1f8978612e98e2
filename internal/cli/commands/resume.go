package commands

import (
	"context"
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
)

var resumeRow = &config.Command{
	Name: "resume", Args: "KEY|--all|--prefix P|--host NAME", MaxArgs: 1,
	Help: "resume a paused key or a drained host",
	Long: "resume ends only the pause that was set with the same KEY, --all, --prefix or --host. A key stays paused while any other pause covers it.",

	Access: config.Writes, Since: config.FirstRelease,
	Options: "holder all prefix host reason", FlagsOnly: "prefix",
	Variants: map[string]config.Variant{
		"holder": {Help: signatureHelp},
		"host":   {Help: "let this drained host start jobs again"},
		"reason": {Help: "reason to record in the history"},
	},
	Check: checkSelection,
}

// doResume ends the pause of a key, or the one that was set with the same --all, --prefix or --host.
func doResume(c *invocation.Invocation) error {
	if c.Cfg.Host != "" {
		return withStores(c, resumeHost)
	}
	return withStores(c, resume)
}

func resume(ctx context.Context, c *invocation.Invocation, set *storeset.Set) error {
	resumed, err := set.Resume(ctx, storeset.Keys{Names: c.Cfg.Keys, Prefix: c.Cfg.Prefix})

	switch {
	case err != nil:
		return err
	case !resumed.Ended:
		c.UI.Err("nothing to resume: %s", whyNotResumed(c, resumed))
		return invocation.ErrFailed
	}

	recordAct(ctx, c, set, backends.Resumed)

	tell := c.UI.Announce
	if len(c.Cfg.Keys) > 0 {
		tell = c.UI.Notice
	}
	if len(resumed.Keys) > 0 {
		tell("resumed: %s can run again", someKeys(resumed.Keys))
	}

	switch {
	case len(resumed.Scopes) > 0:
		c.UI.Announce("resumed, but another pause still applies; to end it: %s", resumeCommands(c, resumed.Scopes))
	case len(resumed.Left) > 0:
		c.UI.Announce("still paused individually: %s", someKeys(resumed.Left))
	}
	return nil
}

func whyNotResumed(c *invocation.Invocation, resumed storeset.Resumed) string {
	named := len(c.Cfg.Keys) > 0

	switch {
	case named && len(resumed.Scopes) > 0:
		return fmt.Sprintf("%q is paused as part of a group of keys, not individually; to resume the group: %s", c.Cfg.Keys[0], resumeCommands(c, resumed.Scopes))
	case named && len(resumed.Left) > 0:
		return fmt.Sprintf("%q is paused as part of a group of keys, not individually; to resume the group, run %s with the --all or --prefix option that paused it",
			c.Cfg.Keys[0], c.CommandLine("resume"))
	case named:
		return fmt.Sprintf("%q is not paused", c.Cfg.Keys[0])
	case len(resumed.Scopes) > 0:
		return "resume needs the same --all or --prefix as the pause command; to end the pauses that were set with other options: " + resumeCommands(c, resumed.Scopes)
	}
	return fmt.Sprintf("no %s was paused with --all or --prefix; to resume an individually paused key, pass its name", selection(c))
}

func resumeCommands(c *invocation.Invocation, scopes []backends.PauseScope) string {
	var commands []string
	for _, scope := range scopes {
		commands = append(commands, resumeCommand(c, scope))
	}
	return strings.Join(commands, "; ")
}

// resumeCommand returns the command that ends the pause of a scope of keys.
func resumeCommand(c *invocation.Invocation, scope backends.PauseScope) string {
	prefix, _ := scope.Prefix()
	if prefix == "" {
		return c.CommandLine("resume", "--all")
	}
	return c.CommandLine("resume", "--prefix", prefix)
}
