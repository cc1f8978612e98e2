package verbs

import (
	"context"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/storeset"
)

var resumeRow = &config.Verb{
	Name: "resume", Args: "KEY|--all|--prefix P", MaxArgs: 1,
	Help: "end a pause",
	Long: "--all and --prefix end only the pauses that were set in that way. A key that was paused by name stays paused.",

	Access: config.Writes, Since: config.FirstRelease,
	Options: "all prefix", FlagsOnly: "prefix",
	Check: checkSelection,
}

// doResume ends the pause of a key, or the pauses that were set for many keys at once.
func doResume(c *Call) error { return c.withStores(resume) }

func resume(ctx context.Context, c *Call, set *storeset.Set) error {
	resumed, err := set.Resume(ctx, storeset.Keys{Names: c.Cfg.Keys, Prefix: c.Cfg.Prefix})

	switch {
	case err != nil:
		return err
	case len(resumed.Keys) == 0 && len(c.Cfg.Keys) == 0:
		c.UI.Err("nothing to resume: no %s was paused with --all or --prefix; resume others by name", selection(c))
		return No
	case len(resumed.Keys) == 0:
		c.UI.Err("nothing to resume: %q is not paused", c.Cfg.Keys[0])
		return No
	}

	c.UI.Notice("resumed: %s can run again", someKeys(resumed.Keys))
	if len(resumed.Left) > 0 {
		c.UI.Notice("still paused by name: %s", someKeys(resumed.Left))
	}
	return nil
}
