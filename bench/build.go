package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"time"
)

// These patterns match the README's first command and its installation command.
var (
	firstCommand = regexp.MustCompile(`(?m)^go run \. .*$`)
	installLine  = regexp.MustCompile(`(?m)^(.* && )sudo (make install)$`)
)

// measureBuild times the README's commands in a fresh clone with an empty build cache. The module
// cache is shared, so downloads are not included.
func measureBuild(b *bench) {
	b.header("from a cold cache", "both commands", "first command only", "ratio", "goal")

	b.row("the README's first command, and then its install", func(t tb) string {
		readme, err := os.ReadFile("README.md")
		must(t, err)
		first, install := firstCommand.Find(readme), installLine.FindSubmatch(readme)
		if first == nil || install == nil {
			t.Fatalf("README.md has no first command, or no installation command")
		}

		dir := tempDir(t)
		output(t, "git", "clone", "--quiet", ".", dir+"/clone")

		alone := timeInClone(t, dir, string(first))
		both := alone + timeInClone(t, dir, string(install[1])+string(install[2])+" DESTDIR="+dir)

		return cells(show(both), show(alone), atMost(both, alone, 1.1))
	})
}

// timeInClone times a shell command in the clone. It clears the flags inherited from make, which a
// new user's shell would not have.
func timeInClone(t tb, dir, line string) time.Duration {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir = dir + "/clone"
	cmd.Env = append(os.Environ(), "GOFLAGS=", "MAKEFLAGS=", "GOCACHE="+dir+"/cache", "LOCKRUN_BACKEND=sqlite://"+dir+"/lockrun.db")

	began := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", line, err, out)
	}
	return time.Since(began)
}

func measureSize(b *bench) {
	b.header("build", "size")

	b.row("`make build`, with all stores", func(t tb) string {
		info, err := os.Stat(b.lockrun)
		must(t, err)
		return fmt.Sprintf("%.0f MB", float64(info.Size())/1e6)
	})
}
