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

// patience is how long anything may take.
const patience = 5 * time.Minute

// The passwords, keys and tokens of all stores, before and after they are changed.
const (
	oldSecret = "first"
	newSecret = "second"
)

// host has the files and the variables that the runs of one cell share. Only one goroutine uses it.
type host struct {
	testserver.TB
	dir       string
	env       []string
	processes []*process
	byName    bool // runs reach the store by its host name, which only a route resolves

	// The certificates of the server, and the host's copy. Both are nil unless the event changes them.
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

// write returns the path of the file.
func (h *host) write(name, text string) string {
	h.must(os.WriteFile(h.path(name), []byte(text), 0o600))
	return h.path(name)
}

// read returns "" if the file does not exist yet.
func (h *host) read(name string) string {
	text, _ := os.ReadFile(h.path(name))
	return string(text)
}

// named returns url as the runs should use it.
func (h *host) named(url string) string {
	if !h.byName {
		return url
	}
	return strings.ReplaceAll(url, "127.0.0.1", testserver.HostName)
}

// use names the store in the config file.
func (h *host) use(url string) { h.configure(url, "") }

// useWithPassword is use for a store with a login.
func (h *host) useWithPassword(url string) {
	h.configure(url, fmt.Sprintf("password_file = %q\n", h.write("password", oldSecret)))
}

func (h *host) configure(url, more string) {
	h.write("config.toml", fmt.Sprintf("backend = \"prod\"\n[backends.prod]\nurl = %q\n%s", h.named(url), more))
}

func (h *host) takeNewPassword() { h.write("password", newSecret) }

// certify makes the certificates if the event is about them, and returns the server's and the host's parameters for a URL.
func (h *host) certify(k kind) (served *testserver.Certs, query string) {
	if k != certificate {
		return nil, ""
	}

	h.served, h.trusted = testserver.NewCerts(h), testserver.NewCerts(h)
	h.trusted.ReplaceWith(h, h.served)

	return h.served, "?" + h.trusted.Query()
}

// newAuthority gives the server a certificate of another authority, before the host has that and its new client certificate.
func (h *host) newAuthority(load func()) event {
	return event{
		begin: func() { h.served.ReplaceWith(h, testserver.NewCerts(h)); load() },
		end:   func() { h.trusted.ReplaceWith(h, h.served) },
	}
}

func (h *host) initStore() {
	h.await("lockrun init works", func() bool { return h.spawn("init", "init", "--backend-timeout", "30s").wait() == 0 })
}

func (h *host) await(what string, happened func() bool) {
	for deadline := time.Now().Add(ttl); !happened(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(deadline) {
			h.Fatalf("not within %s: %s", ttl, what)
		}
	}
}

// process is one lockrun.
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

		_ = p.cmd.Wait() // the exit code is looked at
		p.took = time.Since(began)
	}()

	h.processes = append(h.processes, p)
	h.Cleanup(func() {
		_ = p.cmd.Process.Signal(syscall.SIGKILL) // its guard stops the job
		<-p.ended
	})

	return p
}

// wait returns the exit code.
func (p *process) wait() int {
	select {
	case <-p.ended:
	case <-time.After(patience):
		p.host.Fatalf("%s has not ended within %s", p.name, patience)
	}

	return p.cmd.ProcessState.ExitCode()
}

// transcript is what the processes have said. They must have ended.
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
