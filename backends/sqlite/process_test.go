package sqlite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease"
)

// helper is the environment variable that makes the test binary act as one run of lockrun, with the
// arguments PATH KEY MODE. In mode "hold" it keeps the lease until it is killed, and in mode
// "inspect" it only reads. Mode "read" also opens the store read-only.
const helper = "LOCKRUN_SQLITE_TEST"

func TestMain(m *testing.M) {
	if os.Getenv(helper) == "" {
		os.Exit(m.Run())
	}
	syscall.Umask(0o077) // denies access to all other users
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
	if mode := os.Args[3]; mode == "inspect" || mode == "read" {
		fmt.Println(inspect(os.Args[1], mode == "read"))
		return
	}
	fmt.Println(runOnce(os.Args[1], os.Args[2], os.Args[3] == "hold"))
}

// inspect returns the error of a read, and Doctor's finding about dead holders.
func inspect(path string, readOnly bool) string {
	s := &Store{path: path, readOnly: readOnly, turn: make(chan struct{}, 1)}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	_, _, err := s.Load(ctx)
	return fmt.Sprint(err, "; ", s.checkDeadHolders().Cause)
}

func runOnce(path, key string, hold bool) string {
	s, err := Open(&backends.URL{Scheme: "sqlite", Path: path}, backends.Options{})
	if err != nil {
		return err.Error()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	b := lease.New(s, backends.Options{})
	l, err := b.Acquire(ctx, request(key))
	if refused := (*backends.HeldError)(nil); errors.As(err, &refused) {
		return "skipped"
	}
	if err != nil {
		return err.Error()
	}
	if hold {
		fmt.Println("held")
		time.Sleep(10 * time.Minute)
	}
	if err := errors.Join(l.Release(context.Background(), backends.End{Outcome: backends.Succeeded}), b.Close()); err != nil {
		return err.Error()
	}
	return "ran"
}

func request(key string) backends.Request {
	return backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "test", TTL: time.Hour, Slots: 1, Last: true}
}

type proc struct {
	*exec.Cmd
	in  io.Closer
	out *bufio.Scanner
}

// start starts a helper process, which runs as another user if who is not nil. The helper does
// nothing until its stdin is closed.
func start(t *testing.T, who *syscall.Credential, args ...string) *proc {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p := &proc{Cmd: exec.Command("/proc/self/fd/3", append(args, "")...)}
	self, err := os.Open(exe)
	if err != nil {
		t.Fatal(err)
	}
	defer self.Close()
	p.ExtraFiles, p.SysProcAttr = []*os.File{self}, &syscall.SysProcAttr{Credential: who}
	p.start(t, p.Start)
	return p
}

// start launches the helper, and returns once the helper is waiting for its stdin to be closed.
func (p *proc) start(t *testing.T, launch func() error) {
	t.Helper()
	p.Env = append(os.Environ(), helper+"=1")
	in, err1 := p.StdinPipe()
	out, err2 := p.StdoutPipe()
	if err := errors.Join(err1, err2, launch()); err != nil {
		t.Fatal(err)
	}
	p.in, p.out = in, bufio.NewScanner(out)
	t.Cleanup(p.kill)
	if line := p.line(); line != "ready" {
		t.Fatalf("the helper printed %q, want ready", line)
	}
}

func (p *proc) line() string { p.out.Scan(); return p.out.Text() }
func (p *proc) kill()        { _ = p.Process.Kill(); _ = p.Wait() }
func (p *proc) run() string  { p.in.Close(); return p.line() }

// hold starts a helper that holds the key k until it is killed.
func hold(t *testing.T, who *syscall.Credential, path string) *proc {
	t.Helper()
	p := start(t, who, path, "k", "hold")
	if line := p.run(); line != "held" {
		t.Fatalf("as %v, the helper printed %q, want held", who, line)
	}
	return p
}
