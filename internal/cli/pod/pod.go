// Package pod finds the runs of lockrun in the Kubernetes container around the caller. A probe or kubectl exec starts its
// command beside them, and has neither their options nor their lease.
package pod

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Inside reports whether env is that of a process in a pod.
func Inside(env []string) bool { return config.Variable(env, "KUBERNETES_SERVICE_HOST") != "" }

// Run is a lockrun that runs a job, or waits to run it.
type Run struct {
	proctable.Process
	Cfg *config.Config
}

// Runs returns the runs in this container that have this key. Outside a pod it returns none.
func Runs(env []string, key string, subcommands config.Commands, codes []config.ExitCode) (runs []Run) {
	if !Inside(env) {
		return nil
	}

	for _, p := range proctable.Living() {
		argv := words(p.PID, "cmdline")
		if p.PID == os.Getpid() || filepath.Base(argv[0]) != filepath.Base(os.Args[0]) { // helper processes have other names
			continue
		}

		cfg, problems := config.Read(subcommands, argv[1:], words(p.PID, "environ"), codes)
		if len(problems) == 0 && cfg.Subcommand == config.RunCommand.Name && cfg.Key == key {
			runs = append(runs, Run{Process: p, Cfg: cfg})
		}
	}
	return runs
}

// helpers are the children that a run may have before it starts its job.
var helpers = []string{guard.Name, guard.GateName}

// MayHold reports whether a lease that was granted at this time can be the run's. It cannot if the run is younger than the
// lease. That comparison mixes two clocks, so a run with a job gets the benefit of the doubt.
func (r Run) MayHold(granted time.Time) bool {
	started := time.Now().Add(r.Start + proctable.Tick - boottime.Now())
	isJob := func(child int) bool { return !slices.Contains(helpers, words(child, "cmdline")[0]) }

	return started.Before(granted) || slices.ContainsFunc(proctable.Children(r.PID), isJob)
}

// words reads a list of a process from /proc. It returns at least one word, which is empty if the process is gone.
func words(pid int, file string) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}
