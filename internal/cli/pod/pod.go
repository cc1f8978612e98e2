// Package pod finds the lockrun processes that run jobs in the caller's Kubernetes container. A
// probe or kubectl exec starts a separate process in the container, which inherits neither their
// options nor their lease.
package pod

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/cmdline"
	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Inside reports whether env is the environment of a process in a pod.
func Inside(env []string) bool { return config.Variable(env, "KUBERNETES_SERVICE_HOST") != "" }

// IsContainerCommand reports whether this process or its parent is PID 1 of a Docker or Podman
// container. Deeper processes do not count, because they usually use the container as a host, as a
// test suite does.
func IsContainerCommand() bool {
	exists := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}
	return (os.Getpid() == 1 || os.Getppid() == 1) && (exists("/.dockerenv") || exists("/run/.containerenv"))
}

// Run is a lockrun process that is running a job or waiting for its lock.
type Run struct {
	proctable.Process
	Cfg *config.Config // Command and About may be blank while the job is starting
}

// Runs returns the runs of key in this container. Outside a pod it returns nil.
func Runs(env []string, key string, subcommands config.Commands, codes []config.ExitCode) (runs []Run) {
	if !Inside(env) {
		return nil
	}

	for _, p := range proctable.Living() {
		program := words(p.PID, "cmdline")[0]
		if p.PID == os.Getpid() || filepath.Base(program) != filepath.Base(os.Args[0]) { // helper processes have other names
			continue
		}

		cfg, problems := config.Read(subcommands, cmdline.Original(p.PID)[1:], words(p.PID, "environ"), codes)
		if len(problems) == 0 && cfg.Subcommand == config.RunCommand.Name && cfg.Key == key {
			runs = append(runs, Run{Process: p, Cfg: cfg})
		}
	}
	return runs
}

// helpers are the names of the child processes that a run may have before it starts its job.
var helpers = []string{guard.Name, guard.GateName}

// MayHold reports whether r could hold a lease that was granted at the given time, which is
// impossible if r started later. Because that comparison mixes the host's clock with the store's,
// MayHold also returns true if r is running a job.
func (r Run) MayHold(granted time.Time) bool {
	started := time.Now().Add(r.Start + proctable.Tick - boottime.Now())
	isJob := func(child int) bool { return !slices.Contains(helpers, words(child, "cmdline")[0]) }

	return started.Before(granted) || slices.ContainsFunc(proctable.Children(r.PID), isJob)
}

// words reads a NUL-separated list from /proc/PID/file. It returns at least one word, which is
// empty if the process has exited.
func words(pid int, file string) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}
