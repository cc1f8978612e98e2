// Package compat tests the current build of lockrun against the earlier releases, which are built
// from the git history.
package compat

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

var binDir string

func TestMain(m *testing.M) {
	flag.Parse()
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		// The tests spend much of their time waiting for servers to start.
		_ = p.Value.Set("4")
	}

	var err error
	binDir, err = os.MkdirTemp("", "lockrun-compat")
	if err != nil {
		panic(err)
	}

	code := sandbox.Run(m.Run)
	os.RemoveAll(binDir)
	os.Exit(code)
}

var buildToday = sync.OnceValues(func() (string, error) {
	path := filepath.Join(binDir, "lockrun")
	return path, sandbox.Build("../../..", path, "")
})

// built returns a release that make ci-needs has built. If the release is missing, the test fails
// in CI and is skipped elsewhere.
func built(t *testing.T, r releases.Release) releases.Built {
	t.Helper()
	if testing.Short() {
		t.Skip("skipped with -short: needs the earlier releases")
	}

	b, err := r.Built()
	if err != nil {
		testserver.Missing(t, err.Error())
	}
	return b
}

// host runs one version of lockrun.
type host struct {
	t            *testing.T
	name, binary string
	dir          string
	env          []string
}

// hosts returns a host that runs release r and a host that runs the current build. They share a
// store and a working directory.
func hosts(t *testing.T, r releases.Release, url string, env ...string) (old, today host) {
	t.Helper()
	released := built(t, r).Program
	program, err := buildToday()
	testutil.Check(t, err)

	dir := t.TempDir()
	env = append([]string{"PATH=" + sandbox.Path(), "HOME=" + dir, "LOCKRUN_BACKEND=" + url, "LOCKRUN_BACKEND_TIMEOUT=1m"}, env...)
	return host{t: t, name: r.Commit, binary: released, dir: dir, env: env},
		host{t: t, name: "today", binary: program, dir: dir, env: env}
}

func sqliteURL(t *testing.T) string { return "sqlite://" + filepath.Join(t.TempDir(), "lockrun.db") }

func (h host) with(env ...string) host {
	h.env = slices.Concat(h.env, env)
	return h
}

// command returns a lockrun command whose arguments are the words of line, followed by args.
func (h host) command(line string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(h.t.Context(), 3*time.Minute)
	h.t.Cleanup(cancel)

	cmd := exec.CommandContext(ctx, h.binary, append(strings.Fields(line), args...)...)
	cmd.Dir, cmd.Env, cmd.Stderr = h.dir, h.env, &strings.Builder{}
	return cmd
}

type result struct {
	host
	cmd            *exec.Cmd
	code           int
	stdout, stderr string
}

func (h host) result(cmd *exec.Cmd, stdout []byte) result {
	return result{host: h, cmd: cmd, code: cmd.ProcessState.ExitCode(),
		stdout: strings.TrimSpace(string(stdout)), stderr: fmt.Sprint(cmd.Stderr)}
}

func (h host) try(line string, args ...string) result {
	cmd := h.command(line, args...)
	out, _ := cmd.Output()
	return h.result(cmd, out)
}

// exits runs lockrun, and fails the test immediately unless the exit code is code.
func (h host) exits(code int, line string, args ...string) result {
	h.t.Helper()
	return h.try(line, args...).wants(code)
}

func (r result) String() string {
	return fmt.Sprintf("%s: lockrun %q exited %d\n%s\n%s", r.name, r.cmd.Args[1:], r.code, r.stdout, r.stderr)
}

func (r result) wants(codes ...int) result {
	r.t.Helper()
	if !slices.Contains(codes, r.code) {
		r.t.Fatalf("want exit code %v from %v", codes, r)
	}
	return r
}

func (r result) contains(text string) result {
	r.t.Helper()
	if !strings.Contains(r.stdout+r.stderr, text) {
		r.t.Errorf("want %q from %v", text, r)
	}
	return r
}

// prints checks that stdout is exactly text and that stderr is empty.
func (r result) prints(text string) {
	r.t.Helper()
	if r.stdout != text || r.stderr != "" {
		r.t.Errorf("want only %q from %v", text, r)
	}
}

type object = map[string]any

// objects parses stdout as one JSON object per line.
func (r result) objects() (all []object) {
	r.t.Helper()
	for line := range strings.Lines(r.stdout) {
		var o object
		testutil.Check(r.t, json.Unmarshal([]byte(line), &o))
		all = append(all, o)
	}
	return all
}

// job is a background run whose command succeeds when the test closes its stdin.
type job struct {
	host
	cmd    *exec.Cmd
	stdin  io.Closer
	stdout io.Reader
}

func (h host) start(options string) job {
	h.t.Helper()
	cmd := h.command(options, "--", "sh", "-c", "echo started; exec cat")
	stdin, err := cmd.StdinPipe()
	testutil.Check(h.t, err)
	stdout, err := cmd.StdoutPipe()
	testutil.Check(h.t, err)

	testutil.Check(h.t, cmd.Start())
	return job{host: h, cmd: cmd, stdin: stdin, stdout: stdout}
}

func (j job) running() job {
	j.t.Helper()
	if _, err := bufio.NewReader(j.stdout).ReadString('\n'); err != nil {
		j.t.Fatalf("the job did not start: %v", j.end())
	}
	return j
}

func (j job) end() result {
	j.stdin.Close()
	out, _ := io.ReadAll(j.stdout)
	_ = j.cmd.Wait()
	return j.result(j.cmd, out)
}

// stopped waits until lockrun has terminated the job.
func (j job) stopped() result {
	_, _ = io.Copy(io.Discard, j.stdout)
	return j.end()
}

func (j job) kill() result {
	_ = j.cmd.Process.Kill()
	return j.end()
}

// await repeats a command until it prints text.
func (h host) await(text, line string) {
	h.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		r := h.try(line)
		if strings.Contains(r.stdout, text) {
			return
		}
		if time.Now().After(end) {
			h.t.Fatalf("timed out waiting for %q from %v", text, r)
		}
	}
}
