package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// waitLimit is the maximum time to wait for a process to exit.
const waitLimit = 5 * time.Minute

// The passwords, keys and tokens of all stores, before and after rotation.
const (
	oldSecret = "first"
	newSecret = "second"
)

// host holds the files and environment variables that the runs of one cell share. It is not safe
// for concurrent use.
type host struct {
	testserver.TB
	dir       string
	env       []string
	processes []*process
	byName    bool // runs use the store's host name, which only a route can resolve

	// served is the server's certificate, and trusted is the host's copy. Both are nil unless the
	// cell uses TLS.
	served, trusted *testserver.Certs
}

func newHost(t testserver.TB) *host {
	h := &host{TB: t}

	var err error
	h.dir, err = os.MkdirTemp("", "lockrun-stores-")
	h.must(err)
	t.Cleanup(func() { _ = os.RemoveAll(h.dir) })

	h.env = append(os.Environ(), "HOME="+h.dir, "PATH="+sandbox.Path(), "LOCKRUN_CONFIG="+h.path("config.toml"))
	return h
}

func (h *host) must(err error) {
	if err != nil {
		h.Fatalf("%v", err)
	}
}

func (h *host) path(name string) string { return filepath.Join(h.dir, name) }

// write writes a file in the host's directory, and returns its path.
func (h *host) write(name, text string) string {
	h.must(os.WriteFile(h.path(name), []byte(text), 0o600))
	return h.path(name)
}

// read returns the contents of a file in the host's directory, or "" if it does not exist yet.
func (h *host) read(name string) string {
	text, _ := os.ReadFile(h.path(name))
	return string(text)
}

// named replaces the loopback address in url with the store's host name, if byName is set.
func (h *host) named(url string) string {
	if !h.byName {
		return url
	}
	return strings.ReplaceAll(url, "127.0.0.1", testserver.HostName)
}

// use writes a config file that selects the store at url.
func (h *host) use(url string) { h.configure(url, "") }

// useWithPassword is like use, but also configures a password file.
func (h *host) useWithPassword(url string) {
	h.configure(url, fmt.Sprintf("password_file = %q\n", h.write("password", oldSecret)))
}

func (h *host) configure(url, more string) {
	h.write("config.toml", fmt.Sprintf("backend = \"prod\"\n[backends.prod]\nurl = %q\n%s", h.named(url), more))
}

func (h *host) takeNewPassword() { h.write("password", newSecret) }

// setUpTLS creates certificates if k is the certificate event. It returns the server's certificate,
// and the URL query that selects the host's copy.
func (h *host) setUpTLS(k kind) (served *testserver.Certs, query string) {
	if k != certificate {
		return nil, ""
	}

	h.served, h.trusted = testserver.NewCerts(h), testserver.NewCerts(h)
	h.trusted.ReplaceWith(h, h.served)

	return h.served, "?" + h.trusted.Query()
}

// rotateCA returns an event that switches the server to a certificate from a new CA. The host
// receives the new CA and client certificate only when the event ends. load makes the server use
// its new files.
func (h *host) rotateCA(load func()) event {
	return event{
		begin: func() { h.served.ReplaceWith(h, testserver.NewCerts(h)); load() },
		end:   func() { h.trusted.ReplaceWith(h, h.served) },
	}
}

func (h *host) initStore() {
	h.await("lockrun init succeeds", func() bool { return h.spawn("init", "init", "--backend-timeout", "30s").wait() == 0 })
}

func (h *host) await(what string, happened func() bool) {
	for deadline := time.Now().Add(ttl); !happened(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(deadline) {
			h.Fatalf("timed out after %s waiting until %s", ttl, what)
		}
	}
}

// process is one lockrun process.
type process struct {
	host   *host
	name   string
	cmd    *exec.Cmd
	output strings.Builder
	took   time.Duration
	ended  chan struct{}
}

func (h *host) spawn(name string, args ...string) *process {
	return h.start(name, exec.Command(lockrunPath(), args...))
}

func (h *host) start(name string, cmd *exec.Cmd) *process {
	p := &process{host: h, name: name, cmd: cmd, ended: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = h.dir, h.env, &p.output, &p.output
	p.cmd.WaitDelay = time.Second

	began := time.Now()
	h.must(p.cmd.Start())
	go func() {
		defer close(p.ended)

		_ = p.cmd.Wait() // callers check the exit code
		p.took = time.Since(began)
	}()

	h.processes = append(h.processes, p)
	h.Cleanup(func() {
		_ = p.cmd.Process.Signal(syscall.SIGKILL) // lockrun's guard then kills the job
		<-p.ended
	})

	return p
}

// wait waits for the process to exit, and returns its exit code.
func (p *process) wait() int {
	select {
	case <-p.ended:
	case <-time.After(waitLimit):
		p.host.Fatalf("%s did not exit within %s", p.name, waitLimit)
	}

	return p.cmd.ProcessState.ExitCode()
}

func (h *host) wantExit(code int, p *process) {
	if got := p.wait(); got != code {
		h.Fatalf("%s exited %d, want %d", p.name, got, code)
	}
}

// transcript returns the exit code and output of each of the host's processes, which must all have
// exited.
func (h *host) transcript() string {
	var text strings.Builder
	for _, p := range h.processes {
		fmt.Fprintf(&text, "     %s: exit %d after %s\n", p.name, p.cmd.ProcessState.ExitCode(), p.took.Round(100*time.Millisecond))
		for line := range strings.Lines(p.output.String()) {
			text.WriteString("       " + line)
		}
	}

	return text.String()
}
