package testscripts

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// slack is added to each time limit, because an overloaded machine can take over a second to start
// a process. A run that waits for the wrong timeout still exceeds the limit.
const slack = 5 * time.Second

// holdScript is a job with the arguments NAME, CODE and optionally "stubborn", which ignores
// SIGTERM. It runs until the file NAME.go exists, and then exits with CODE. Each iteration touches
// NAME.tick, so the file's mtime shows when the job was last alive, without any delay from polling.
const holdScript = `name=$1 code=$2
test "$3" != stubborn || trap "" TERM
echo $$ >"$name.part" && mv "$name.part" "$name.pid"
while ! test -e "$name.go"; do : >"$name.tick"; sleep 0.03; done
exit $code`

// host is a directory and an environment in which lockrun runs against one store. run.wants checks
// that lockrun's output does not contain secret. The methods end the test on errors, and are not
// safe for concurrent use.
type host struct {
	t       *testing.T
	binary  string
	dir     string
	backend string
	secret  string
	env     []string // additional environment variables
}

func newHost(t *testing.T, backend, secret string) *host {
	h := &host{t: t, binary: filepath.Join(binDir, "lockrun"), dir: t.TempDir(), backend: backend, secret: secret}
	t.Cleanup(func() { killAllIn(h.dir) })
	return h
}

// at returns a copy of h that uses another store.
func (h *host) at(backend string) *host {
	other := *h
	other.backend = backend
	return &other
}

// with returns a copy of h with additional environment variables.
func (h *host) with(env ...string) *host {
	other := *h
	other.env = append(slices.Clone(h.env), env...)
	return &other
}

// sub runs a subtest on this host.
func (h *host) sub(name string, test func(h *host)) {
	h.t.Run(name, func(t *testing.T) {
		inner := *h
		inner.t = t
		test(&inner)
	})
}

func (h *host) file(name string) string { return filepath.Join(h.dir, name) }

func (h *host) touch(name string) {
	h.t.Helper()
	testutil.WriteFile(h.t, h.file(name), "", 0o644)
}

// await waits until cond is true, and ends the test after waitLimit. what describes cond.
func (h *host) await(what string, cond func() bool) {
	h.t.Helper()
	if !eventually(waitLimit, cond) {
		h.t.Fatalf("timed out after %v waiting until %s", waitLimit, what)
	}
}

// run is one invocation of lockrun.
type run struct {
	*proc
	h        *host
	name     string
	out, err *os.File
}

// start starts lockrun in the background.
func (h *host) start(args ...string) *run {
	h.t.Helper()
	return h.startWith(startProc, args...)
}

// startWith is like start, but uses the given function: startProc or startAdopted.
func (h *host) startWith(start func(*exec.Cmd) (*proc, error), args ...string) *run {
	h.t.Helper()
	cmd, out, errs := h.command(h.binary, args...), h.stream(), h.stream()
	cmd.Stdout, cmd.Stderr = out, errs
	p, err := start(cmd)
	testutil.Check(h.t, err)
	h.t.Cleanup(p.kill)
	return &run{p, h, filepath.Base(h.binary) + " " + strings.Join(args[:min(len(args), 3)], " "), out, errs}
}

// command returns a command that runs in the host's directory and environment.
func (h *host) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir = h.dir
	cmd.Env = append([]string{"PATH=" + h.dir + ":" + binDir + ":" + sandbox.Path(), "HOME=" + h.dir, "LANG=C.UTF-8",
		"LOCKRUN_BACKEND=" + h.backend, "GOCOVERDIR=" + os.Getenv("GOCOVERDIR")}, h.env...)
	return cmd
}

func (h *host) stream() *os.File {
	h.t.Helper()
	f, err := os.CreateTemp(h.dir, "stream")
	testutil.Check(h.t, err)
	h.t.Cleanup(func() { f.Close() })
	return f
}

// lockrun runs lockrun to completion, and requires it to exit with code.
func (h *host) lockrun(code int, args ...string) *run {
	h.t.Helper()
	return h.start(args...).wants(code)
}

// wants waits for the process to exit, and checks its exit code and that it did not print the
// host's secret.
func (r *run) wants(code int) *run {
	r.h.t.Helper()
	if !eventually(waitLimit, r.exited) {
		r.h.t.Fatalf("%s is still running after %v: %s%s\n%s", r.name, waitLimit, r.stdout(), r.stderr(), r.processes())
	}
	if got := r.code; got != code {
		r.h.t.Fatalf("%s exited with %d, want %d: %s", r.name, got, code, r.stderr())
	}
	if r.h.secret != "" && strings.Contains(r.stdout()+r.stderr(), r.h.secret) {
		r.h.t.Errorf("%s printed the password: %s%s", r.name, r.stdout(), r.stderr())
	}
	return r
}

// slow allows extra time for a large external program, which can take over ten times as long when
// other tests run concurrently. Do not use it for lockrun, or a lease that merely expired could be
// mistaken for one that was released.
func (r *run) slow() *run {
	eventually(3*waitLimit, r.exited)
	return r
}

func (r *run) stdout() string { return r.h.read(r.out.Name()) }
func (r *run) stderr() string { return r.h.read(r.err.Name()) }

func (h *host) read(name string) string {
	h.t.Helper()
	return testutil.ReadFile(h.t, name)
}

// silent checks that nothing was printed.
func (r *run) silent() *run {
	r.h.t.Helper()
	if out, err := r.stdout(), r.stderr(); out != "" || err != "" {
		r.h.t.Errorf("%s: stdout %q, stderr %q, want no output", r.name, out, err)
	}
	return r
}

// wantsMessage checks that stdout is empty, and that stderr is a single line that starts with begin
// and contains all parts.
func (r *run) wantsMessage(begin string, parts ...string) *run {
	r.h.t.Helper()
	line := r.stderr()
	if r.stdout() != "" || strings.Count(line, "\n") != 1 || !strings.HasPrefix(line, begin) {
		r.h.t.Errorf("%s: stdout %q, stderr %q, want only one line on stderr, starting with %q", r.name, r.stdout(), line, begin)
	}
	for _, p := range parts {
		if !strings.Contains(line, p) {
			r.h.t.Errorf("%s: stderr lacks %q: %s", r.name, p, line)
		}
	}
	return r
}

// within checks that the run exited at most bound, plus slack, after since.
func (r *run) within(bound time.Duration, since time.Time) *run {
	r.h.t.Helper()
	if took := r.ended.Sub(since); took > bound+slack {
		r.h.t.Errorf("%s took %v, want at most %v: %s", r.name, took, bound, r.stderr())
	}
	return r
}

func (r *run) signal(s syscall.Signal) {
	r.h.t.Helper()
	testutil.Check(r.h.t, r.cmd.Process.Signal(s))
}

// awaitConnection waits until the run has opened a socket, which indicates that it has started
// contacting the store.
func (r *run) awaitConnection() *run {
	r.h.t.Helper()
	fdDir := fmt.Sprintf("/proc/%d/fd/", r.cmd.Process.Pid)
	r.h.await(r.name+" connects", func() bool {
		if r.exited() {
			r.h.t.Fatalf("%s exited with %d before connecting: %s", r.name, r.code, r.stderr())
		}
		open, _ := os.ReadDir(fdDir)
		for _, e := range open {
			if to, _ := os.Readlink(fdDir + e.Name()); strings.HasPrefix(to, "socket:") {
				return true
			}
		}
		return false
	})
	return r
}

// hold starts a job that holds key until release is called, and waits until the job is running. If
// the first option is "stubborn", the job ignores SIGTERM.
func (h *host) hold(key string, code int, options ...string) *holding {
	h.t.Helper()
	mode := ""
	if len(options) > 0 && options[0] == "stubborn" {
		mode, options = options[0], options[1:]
	}
	args := append([]string{"--key", key}, options...)
	c := &holding{run: h.start(append(args, "--", "sh", "-c", holdScript, "job", key, strconv.Itoa(code), mode)...), key: key}
	c.awaitJob()
	return c
}

// holding is a run whose job holds a key.
type holding struct {
	*run
	key string
	pid int
}

func (c *holding) awaitJob() {
	h := c.h
	h.t.Helper()
	h.await("the job of "+c.key+" runs", func() bool {
		if c.exited() {
			h.t.Fatalf("%s exited with %d instead of running its job: %s", c.name, c.code, c.stderr())
		}
		text, err := os.ReadFile(h.file(c.key + ".pid"))
		if err != nil {
			return false
		}
		c.pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
		return err == nil
	})
}

// release lets the job exit.
func (c *holding) release() *holding {
	c.h.t.Helper()
	c.h.touch(c.key + ".go")
	return c
}

// awaitReaped waits until lockrun has reaped the job's process.
func (c *holding) awaitReaped() {
	c.h.t.Helper()
	c.h.await("the job of "+c.key+" is reaped", func() bool { return syscall.Kill(c.pid, 0) == syscall.ESRCH })
}

// lastAlive returns the last time at which the job was known to be running.
func (c *holding) lastAlive() time.Time { return c.h.touched(c.key + ".tick") }

func (h *host) touched(name string) time.Time {
	h.t.Helper()
	info, err := os.Stat(h.file(name))
	testutil.Check(h.t, err)
	return info.ModTime()
}

// status returns the decoded output of "lockrun status --json" for key, or nil on failure.
func (h *host) status(key string) map[string]any {
	h.t.Helper()
	r := h.start("status", "--json", key)
	<-r.done
	fields := map[string]any{}
	if json.Unmarshal([]byte(r.stdout()), &fields) != nil {
		return nil
	}
	return fields
}

// awaitRenewal waits for the next renewal of the lease.
func (c *holding) awaitRenewal() {
	c.h.t.Helper()
	var from any
	c.h.await("the lease of "+c.key+" is renewed", func() bool {
		if c.exited() {
			c.h.t.Fatalf("%s exited with %d: %s", c.name, c.code, c.stderr())
		}
		now := c.h.status(c.key)["renewed_at"]
		if from == nil {
			from = now
		}
		return now != nil && now != from
	})
}
