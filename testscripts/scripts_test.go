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

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestScripts runs each file of scripts/. Their PATH has only lockrun and the programs that package sandbox lists. Beside the
// standard commands they may use:
//
//	exits CODE[,CODE...] CMD...   CMD must end with one of these codes
//	spawn NAME CMD...             starts CMD as startAdopted does; output goes to NAME.out and NAME.err, $NAME_pid is set
//	ended NAME CODE               waits for it, and checks its code (128+N for a signal)
//	running NAME                  it has not ended
//	signal NAME|FILE SIG          sends a signal to it, or to the process whose pid is in FILE
//	many N CODE=COUNT... -- CMD   starts CMD, with {} replaced by 1 to N, N times at one instant, and counts the codes
//	until CMD...                  repeats CMD until it ends with 0
//	waitfor FILE [REGEXP]         waits until FILE is there, and matches
//	[!] dead NAME|FILE [D]        the process is gone, or a zombie, within D; negated: it is alive
//	stamp NAME                    remembers this moment
//	elapsed NAME MIN MAX          so much time has passed since then
//	json FILE|stdout FIELD=VALUE  of the first line; VALUE may be null, * (anything but null) or >N
//	ranat KEY FILE AGO            the store gets a success, so long ago, of the schedule in FILE
//
// A script belongs to the base tier, unless its first line names others, as in "# tiers: tools".
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("scripts/*.txtar")
	check(t, err)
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
			"exits": plain(cmdExits), "many": plain(cmdMany), "until": plain(cmdUntil),
			"spawn": plain(cmdSpawn), "ended": plain(cmdEnded), "running": plain(cmdRunning), "signal": plain(cmdSignal), "dead": cmdDead,
			"waitfor": plain(cmdWaitfor), "stamp": plain(cmdStamp), "elapsed": plain(cmdElapsed), "json": plain(cmdJSON),
			"ranat": plain(cmdRanAt), "diedat": plain(cmdDiedAt),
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

// setup gives each script a store, a home and nothing of the caller's lockrun.
func setup(env *testscript.Env) error {
	syscall.ForkLock.RLock() // waits for children that were forked while the script's files were open; see write
	defer syscall.ForkLock.RUnlock()
	env.Defer(func() { killAllIn(env.WorkDir) })
	db := filepath.Join(env.WorkDir, "store.db")
	home := filepath.Join(env.WorkDir, "home")
	if err := os.Mkdir(home, 0o755); err != nil {
		return err
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, and nobody answers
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

// have reports whether this machine offers what a test needs beside Go: root, cgo, the right to unshare namespaces, or a program.
func have(what string) bool {
	switch what {
	case "root":
		return os.Getuid() == 0
	case "cgo":
		return sandbox.WithC
	case "unshare":
		return exec.Command("unshare", "--mount", "--propagation", "private", "true").Run() == nil
	case "strace":
		return exec.Command("strace", "-o", os.DevNull, "true").Run() == nil
	case "cron":
		_, err := os.Stat("/usr/sbin/cron")
		return err == nil
	}
	_, err := exec.LookPath(what)
	return err == nil
}

// need skips a test, visibly, that lacks something, or fails it in CI.
func need(t *testing.T, whats ...string) {
	t.Helper()
	for _, what := range whats {
		if !have(what) {
			testserver.Missing(t, what+" is missing here")
		}
	}
}

// condition is what scripts may ask beside the standard set: [have:sqlite3].
func condition(cond string) (bool, error) {
	what, ok := strings.CutPrefix(cond, "have:")
	if !ok {
		return false, fmt.Errorf("unknown condition %q", cond)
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

// plain adapts a command that cannot be negated.
func plain(cmd func(*testscript.TestScript, []string)) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg {
			ts.Fatalf("this command cannot be negated")
		}
		cmd(ts, args)
	}
}
