package testserver

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Process is one server, with its own port and directory. Its methods fail the test on an error.
type Process struct {
	program
	t    TB
	name string // for messages
	port int
	dir  string

	mu    sync.Mutex // serializes starting and stopping
	cmd   *exec.Cmd
	ended chan struct{} // closed when cmd has been reaped
}

// program describes how to start and restart a server.
type program struct {
	argv  []string
	env   []string     // added to this process's environment
	user  string       // the user to switch to from root, since some servers refuse to run as root
	fill  func() error // optional: populates the data directory
	ready func() error // optional: checks readiness; by default, accepting a connection is enough
}

// prepare reserves a port and a directory. The caller then fills in the program.
func prepare(t TB, name string) *Process {
	t.Helper()
	p := &Process{t: t, port: freePort(t), dir: newDir(t)}
	p.name = fmt.Sprintf("%s on port %d", name, p.port)
	t.Cleanup(p.cleanup)
	return p
}

// run starts all servers before it waits for any, because a cluster responds only once a majority
// is up.
func run(servers ...*Process) {
	for _, p := range servers {
		p.t.Helper()
		p.begin(true)
	}
	for _, p := range servers {
		p.awaitReady()
	}
}

// begin starts the program. If fresh is true, it first resets the data directory.
func (p *Process) begin(fresh bool) {
	p.t.Helper()
	var err error
	if fresh {
		err = p.resetData()
	}
	if err == nil {
		err = p.start()
	}
	if err != nil {
		p.t.Fatalf("starting %s: %v", p.name, err)
	}
}

func (p *Process) data() string { return filepath.Join(p.dir, "data") }

// write creates a file in the server's directory, and returns its path.
func (p *Process) write(name, text string) string {
	p.t.Helper()
	file := filepath.Join(p.dir, name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		p.t.Fatalf("%v", err)
	}
	return file
}

// resetData recreates the data directory with its initial contents.
func (p *Process) resetData() error {
	err := errors.Join(os.RemoveAll(p.data()), os.Mkdir(p.data(), 0o755))
	if err == nil && p.fill != nil {
		err = p.fill()
	}
	return errors.Join(err, chownAll(p.dir, p.user))
}

func (p *Process) start() error {
	log, err := os.OpenFile(filepath.Join(p.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o666)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd, ended := exec.Command(p.argv[0], p.argv[1:]...), make(chan struct{})
	cmd.Env, cmd.Stdout, cmd.Stderr = append(withHome(p.dir), p.env...), log, log
	if err := startAs(p.user, cmd); err != nil {
		return err
	}
	go func() { _ = cmd.Wait(); close(ended) }()
	p.cmd, p.ended = cmd, ended
	return nil
}

// inUse matches start failures that are worth a retry. The children of a killed PostgreSQL take a
// moment to exit.
var inUse = regexp.MustCompile("(?i)address already in use|shared memory block .* is still in use")

func (p *Process) awaitReady() {
	p.t.Helper()
	await(p.t, p.name, func() error {
		switch log := tail(p.Log(), 20); {
		case p.running() && p.ready != nil:
			return p.ready()
		case p.running():
			return listens(p.port)
		case inUse.MatchString(log):
			return errors.Join(errors.New("its address is in use"), p.start())
		default:
			p.t.Fatalf("%s exited during startup; its log:\n%s", p.name, log)
			return nil
		}
	})
}

func listens(port int) error {
	c, err := net.DialTimeout("tcp", addr(port), time.Second)
	if err == nil {
		c.Close()
	}
	return err
}

// Addr returns the address for clients, like "127.0.0.1:17042".
func (p *Process) Addr() string { return addr(p.port) }

// hosts joins the addresses of servers for a URL.
func hosts[S interface{ Addr() string }](servers []S) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Addr())
	}
	return strings.Join(all, ",")
}

// Running reports whether the server's process exists, frozen or not.
func (p *Process) Running() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running()
}

func (p *Process) running() bool {
	if p.cmd == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Freeze suspends the server. The kernel still accepts connections, but requests get no response.
func (p *Process) Freeze() {
	p.t.Helper()
	p.signal(syscall.SIGSTOP)
	await(p.t, p.name+" to freeze", func() error { return stopped(p.cmd.Process.Pid) })
}

// Thaw resumes a frozen server, which then processes the queued requests.
func (p *Process) Thaw() {
	p.t.Helper()
	p.signal(syscall.SIGCONT)
}

func (p *Process) signal(s syscall.Signal) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.running() {
		p.t.Fatalf("%s is not running", p.name)
	}
	_ = p.cmd.Process.Signal(s)
}

// Kill sends SIGKILL to the server and its children, if it is running.
func (p *Process) Kill() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.end()
}

func (p *Process) end() {
	if p.running() {
		// PostgreSQL's children have their own process groups, and would otherwise stay frozen
		// forever.
		children := p.children()
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
		<-p.ended
		for _, pid := range children {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

func (p *Process) children() (pids []int) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", p.cmd.Process.Pid))
	for _, word := range strings.Fields(string(text)) {
		if pid, err := strconv.Atoi(word); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Quit shuts the server down cleanly.
func (p *Process) Quit() {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	await(p.t, p.name+" to exit", func() error {
		if p.Running() {
			return errors.New("it is still running")
		}
		return nil
	})
}

// Restart kills the server if it is running, and starts it with the same address and data.
func (p *Process) Restart() {
	p.t.Helper()
	p.restart(false)
}

// RestartEmpty is like Restart, but discards the data.
func (p *Process) RestartEmpty() {
	p.t.Helper()
	p.restart(true)
}

func (p *Process) restart(fresh bool) {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.end()
	p.begin(fresh)
	p.awaitReady()
}

// Log returns the server's output since its first start.
func (p *Process) Log() string {
	b, _ := os.ReadFile(filepath.Join(p.dir, "log"))
	return string(b)
}

// cleanup kills the server instead of shutting it down, because its data is no longer needed.
func (p *Process) cleanup() {
	p.Kill()
	if p.t.Failed() {
		p.t.Logf("the end of the log of %s:\n%s", p.name, tail(p.Log(), 40))
	}
}

func tail(s string, lines int) string {
	all := strings.Split(strings.TrimRight(s, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
