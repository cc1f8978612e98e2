package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/help"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/ui"
)

// Call is one invocation of a command, with all that the program lends it.
type Call struct {
	Cfg          *config.Config
	In, Out, Err *os.File
	Env          []string
	UI           *ui.Printer
	Manual       help.Manual

	// Neither uses the network.
	Stores func() *storeset.Set                     // those of Cfg, not open yet
	Open   func(config.Store) (core.Backend, error) // any other
}

// ExitError is the error of a command that has already said why it did not succeed. --exit-code does not change its code.
type ExitError string

// The verdicts. The program has an exit code for each.
const (
	ErrFailed     ExitError = "the command failed, or the condition that it checks is false"
	ErrUsage      ExitError = "invalid input"
	ErrUnfinished ExitError = "blocked by a running job"
)

func (v ExitError) Error() string { return string(v) }

// Signalled is the error of a command that a signal has ended.
type Signalled syscall.Signal

func (s Signalled) Error() string { return syscall.Signal(s).String() }

// Exited is the result of a command that passes on the exit code of another program.
type Exited int

func (e Exited) Error() string { return fmt.Sprint("exit code ", int(e)) }

func isUsage(err error) bool { return errors.As(err, new(*backends.UsageError)) }

// print writes text to stdout.
func (c *Call) print(text string) error {
	_, err := c.Out.WriteString(text)
	return c.printed(err, nil)
}

// printed returns result, or ErrFailed if writing to stdout has failed with err.
func (c *Call) printed(err error, result error) error {
	if err != nil {
		c.UI.Err("cannot write to stdout: %v", ui.Cause(err))
		return ErrFailed
	}
	return result
}

// command returns the line for a subcommand that uses the same stores as this call.
func (c *Call) command(name string, args ...string) string {
	return terminal.AdviserFor(c.Cfg).Command(name, args...)
}

// operator returns the name to record for a pause or an unlock.
func (c *Call) operator() string {
	if c.Cfg.Named {
		return c.Cfg.Holder
	}
	for _, name := range []string{config.Variable(c.Env, "SUDO_USER"), config.Variable(c.Env, "USER")} {
		if name != "" && backends.CheckHolder(name+"@"+c.Cfg.Holder) == nil {
			return name + "@" + c.Cfg.Holder
		}
	}
	return c.Cfg.Holder
}

// openStores returns the stores for an operator's command, or the mistake in one of their URLs.
func (c *Call) openStores() (*storeset.Set, error) {
	set, warn := c.Stores(), c.warnOnce()
	set.LeftOut = func(_ *storeset.Member, why error) { warn("skipping a store: %v", why) }
	set.Skipped = func(key string, why error) { warn("ignoring %q: %v", key, why) }

	if err := set.Check(); err != nil {
		_ = set.Close() // nothing was asked yet
		return nil, err
	}
	return set, nil
}

// withStores opens the stores for do.
func (c *Call) withStores(do func(context.Context, *Call, *storeset.Set) error) error {
	set, err := c.openStores()
	if err != nil {
		return err
	}
	defer set.Close()

	return do(c.storeContext(), c, set)
}

// storeContext returns the context for a command's requests. DNS lookups may extend only the default timeout.
func (c *Call) storeContext() context.Context {
	if c.Cfg.ExplicitBackendTimeout {
		return context.Background()
	}
	return dial.WithAllowance(context.Background())
}

// warnOnce returns a function that prints each warning only the first time.
func (c *Call) warnOnce() func(format string, a ...any) {
	said := map[string]bool{}

	return func(format string, a ...any) {
		text := fmt.Sprintf(format, a...)
		if !said[text] {
			c.UI.Warn("%s", text)
		}
		said[text] = true
	}
}
