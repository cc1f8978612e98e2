package doctor

import (
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellline"
	"github.com/lockrun/lockrun/internal/proc/supervise"
)

// checkHooks reports hooks whose program is missing or not executable, without running any hook.
// The finding is only advice, because the job may run with a different PATH or working directory.
// It omits the hook's arguments, which may contain a secret.
func (c *Checker) checkHooks() {
	for _, event := range config.Events {
		for _, command := range c.Cfg.Hooks[event] {
			err := shellline.Check("/bin/sh", command, c.Env)
			if failure, ok := errors.AsType[*supervise.StartError](err); ok {
				c.pass("host", "hook", fmt.Sprintf("the %q hook cannot execute %s: %v", event, failure.Path, failure.Err),
					"install the program and make it executable, or correct its path in the hook")
			}
		}
	}
}
