package testscripts

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestScripts runs each script in scripts/. A script's PATH contains only lockrun and the programs
// that package sandbox lists. In addition to the standard testscript commands, scripts can use:
//
//	exits CODE[,CODE...] CMD...   run CMD and require one of these exit codes
//	spawn NAME CMD...             start CMD with startAdopted; write NAME.out and NAME.err,
//	                              and set $NAME_pid
//	ended NAME CODE               wait for NAME and check its exit code (128+N for signal N)
//	running NAME                  check that NAME has not exited
//	signal NAME|FILE SIG          signal NAME, or the process whose PID is in FILE
//	many N CODE=COUNT... -- CMD   run N copies of CMD concurrently, with {} replaced by 1 to N,
//	                              and check the count of each exit code
//	until CMD...                  repeat CMD until it exits 0
//	waitfor FILE [REGEXP]         wait until FILE exists and matches REGEXP
//	[!] dead NAME|FILE [D]        wait up to D for the process to be gone or a zombie;
//	                              if negated, check that it is alive
//	stamp NAME                    record the current time as NAME
//	elapsed NAME MIN MAX          check the time since stamp NAME
//	json FILE|stdout FIELD=VALUE  check fields of the first line; VALUE may be null,
//	                              * (anything but null) or >N
//	ranat KEY FILE AGO            record a past success of the schedule in FILE; see cmdRanAt
//	diedat KEY AGO KIND           store the lease of a dead host; see cmdDiedAt
//
// A script belongs to the base tier, unless its first line names others, as in "# tiers: tools".
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("scripts/*.txtar")
	testutil.Check(t, err)
	files = slices.DeleteFunc(files, func(file string) bool { return !tier.Selected(scriptTiers(t, file)...) })
	if len(files) == 0 {
		t.Fatal("no script belongs to the selected tier")
	}

	testscript.Run(t, testscript.Params{
		Files:               files,
		Setup:               setup,
		Condition:           condition,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": notNegatable(cmdExits), "many": notNegatable(cmdMany), "until": notNegatable(cmdUntil),
			"spawn": notNegatable(cmdSpawn), "ended": notNegatable(cmdEnded), "running": notNegatable(cmdRunning), "signal": notNegatable(cmdSignal), "dead": cmdDead,
			"waitfor": notNegatable(cmdWaitfor), "stamp": notNegatable(cmdStamp), "elapsed": notNegatable(cmdElapsed), "json": notNegatable(cmdJSON),
			"ranat": notNegatable(cmdRanAt), "diedat": notNegatable(cmdDiedAt),
		},
	})
}

func scriptTiers(t *testing.T, file string) []tier.Tier {
	firstLine, _, _ := strings.Cut(readRepo(t, "testscripts/"+file), "\n")
	names, declared := strings.CutPrefix(firstLine, "# tiers:")
	if !declared {
		return []tier.Tier{tier.Base}
	}

	tiers, err := tier.Parse(names)
	if err != nil || len(tiers) == 0 {
		t.Fatalf("%s: invalid tiers %q: %v", file, names, err)
	}
	return tiers
}

// setup gives each script its own store and home directory, isolated from the user's lockrun
// configuration.
func setup(env *testscript.Env) error {
	// Wait for children that were forked while the script's files were open; see
	// testutil.WriteFile.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	env.Defer(func() { killAllIn(env.WorkDir) })
	db := filepath.Join(env.WorkDir, "store.db")
	home := filepath.Join(env.WorkDir, "home")
	if err := os.Mkdir(home, 0o755); err != nil {
		return err
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections but never responds
	if err != nil {
		return err
	}
	env.Defer(func() { _ = silent.Close() })

	env.Vars = append(env.Vars,
		"SILENT="+silent.Addr().String(),
		"PATH="+binDir+":"+sandbox.Path(),
		"HOME="+home,
		"XDG_CONFIG_HOME="+filepath.Join(home, "config"),
		"XDG_STATE_HOME="+filepath.Join(home, "state"),
		"DB="+db,
		"LOCKRUN_BACKEND=sqlite://"+db,
		"PROBE="+filepath.Join(env.WorkDir, "probe"),
		"LANG=C.UTF-8",
		"EXAMPLES="+filepath.Join(repo, "examples"),
	)
	env.Values[procsKey{}] = map[string]*proc{}
	return nil
}

// have reports whether a test prerequisite is available: root, cgo, permission to create
// namespaces, or a program.
func have(what string) bool {
	switch what {
	case "root":
		return os.Getuid() == 0
	case "cgo":
		return sandbox.WithC
	case "unshare":
		return exec.Command("unshare", "--mount", "--propagation", "private", "true").Run() == nil
	case "userns": // on a host that maps every user
		return exec.Command("sh", "-c", "grep -q 4294967295 /proc/self/uid_map && unshare --map-user=65534 true").Run() == nil
	case "strace":
		return exec.Command("strace", "-o", os.DevNull, "true").Run() == nil
	case "cron":
		_, err := os.Stat("/usr/sbin/cron")
		return err == nil
	}
	_, err := exec.LookPath(what)
	return err == nil
}

// need skips the test with a visible notice if a prerequisite is missing. In CI, it fails the test
// instead.
func need(t *testing.T, whats ...string) {
	t.Helper()
	for _, what := range whats {
		testutil.Check(t, tier.CheckNeed(repo, what))
		if !have(what) {
			testserver.Missing(t, what+" is missing here")
		}
	}
}

// condition implements the script conditions [fuse] and [have:WHAT], as in [have:sqlite3].
func condition(cond string) (bool, error) {
	if cond == "fuse" { // optional even in CI, because containers lack it
		return unix.Access("/dev/fuse", unix.R_OK|unix.W_OK) == nil, nil
	}

	what, ok := strings.CutPrefix(cond, "have:")
	if !ok {
		return false, fmt.Errorf("unknown condition %q", cond)
	}
	if err := tier.CheckNeed(repo, what); err != nil {
		return false, err
	}
	if have(what) {
		return true, nil
	}

	if os.Getenv("CI") == "true" {
		return false, fmt.Errorf("%s is missing here", what)
	}
	testserver.AnnounceSkip(what + " is missing here")
	return false, nil
}

// notNegatable adapts a script command that does not support the ! prefix.
func notNegatable(cmd func(*testscript.TestScript, []string)) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg {
			ts.Fatalf("this command cannot be negated")
		}
		cmd(ts, args)
	}
}
