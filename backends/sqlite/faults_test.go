package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

func file(t *testing.T) string { return filepath.Join(t.TempDir(), "lockrun.db") }

func backend(t *testing.T, path string) backends.Backend {
	b := lease.New(opened(t, path, backends.Options{}), backends.Options{})
	t.Cleanup(func() { b.Close() })
	return b
}

func acquire(t *testing.T, b backends.Backend, key string) backends.Lease {
	t.Helper()
	l, err := b.Acquire(t.Context(), request(key))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// sql runs statements on a new connection, which stays open until the test ends.
func sql(t *testing.T, path string, texts ...string) *conn {
	t.Helper()
	c, err := open(path, "mode=rwc")
	for _, text := range texts {
		if err == nil {
			_, err = c.query(text)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Thirty processes start concurrently before the database file exists.
func TestConcurrentFirstRuns(t *testing.T) {
	path := file(t)
	var all []*proc
	for i := range 30 {
		all = append(all, start(t, nil, path, fmt.Sprint("k", i)))
	}
	for _, p := range all {
		p.in.Close()
	}
	for _, p := range all {
		if line := p.line(); line != "ran" {
			t.Errorf("a concurrent first run printed %s, want ran", line)
		}
	}
}

func TestDeadHolder(t *testing.T) {
	path := file(t)
	b := backend(t, path)
	p := hold(t, nil, path)
	synctest.Test(t, func(t *testing.T) {
		s := opened(t, path, backends.Options{ReadOnly: true})
		defer s.Close()
		items, _, err := s.Load(t.Context(), "k/k")
		if err != nil {
			t.Fatal(err)
		}
		death := time.Now().Add(time.Second)
		time.AfterFunc(time.Second, p.kill)
		err = s.Watch(backendtest.Within(t, 2*time.Second), "k/k", items[0].Version)
		if err != nil || time.Now().Before(death) {
			t.Errorf("Watch returned %v after the holder's death: %v", time.Since(death), err)
		}
	})
	if !acquire(t, b, "k").Grant().Takeover {
		t.Error("the grant is not marked as a takeover")
	}
}

// The guard inherits the file whose lock proves that the holder is alive, so that the lease of a
// killed holder lasts until the guard has finished. Leave must release that lock even while the
// guard is running.
func TestGuard(t *testing.T) {
	path := file(t)
	s := opened(t, path, backends.Options{})
	hold(t, nil, path)
	data, _, err := s.Load(t.Context(), "k/k")
	if err != nil {
		t.Fatal(err)
	}
	if n := s.countAlive(data[0].Data); n != 1 {
		t.Fatalf("got %d live holders, want 1", n)
	}
	own := s.Attend("me")
	guard := exec.Command("cat")
	guard.ExtraFiles = []*os.File{s.File(own)}
	in, _ := guard.StdinPipe()
	if err := guard.Start(); err != nil {
		t.Fatal(err)
	}
	if s.Ended(own) || s.Attend("me") != own {
		t.Error("the store does not recognise its own liveness proof")
	}
	if s.Leave("me"); !s.Ended(own) {
		t.Error("the liveness proof is still held after Leave")
	}
	in.Close()
	_ = guard.Wait()
}

func TestReplacedFile(t *testing.T) {
	for what, replace := range map[string]func(path string){
		"deleted": func(path string) { os.Remove(path) },
		"replaced": func(path string) {
			other := file(t)
			start(t, nil, other, "x").run()
			_, _, _ = os.Remove(path+"-wal"), os.Remove(path+"-shm"), os.Rename(other, path)
		},
	} {
		path := file(t)
		b := backend(t, path)
		l := acquire(t, b, "k")
		replace(path)
		if err := l.Renew(t.Context(), time.Hour); !errors.Is(err, backends.ErrLost) {
			t.Errorf("%s: Renew = %v", what, err)
		}
		if next := acquire(t, b, "k"); next.Grant().Token <= l.Grant().Token {
			t.Errorf("%s: the fencing token did not increase", what)
		}
	}
}

// The store's clock ignores a change of the wall clock while a lease is held, and follows the wall
// clock once no lease is held.
func TestClock(t *testing.T) {
	path := file(t)
	s := opened(t, path, backends.Options{})
	read := func() time.Duration {
		_, now, err := s.Load(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return time.Until(now).Round(time.Minute)
	}
	set := func(boot string, off time.Duration) {
		sql(t, path, fmt.Sprintf("UPDATE %s SET data=CAST('%s %d' AS BLOB) WHERE name='clock'", table, boot, time.Now().Add(off).UnixNano()-int64(boottime.Now())))
	}
	if d := read(); d != 0 {
		t.Errorf("the clock is off by %v", d)
	}
	p := hold(t, nil, path)
	for _, off := range []time.Duration{-time.Hour, time.Hour} {
		if set(boottime.BootID(), off); read() != off {
			t.Errorf("the clock jumped while a lease was held: offset = %v, want %v", read(), off)
		}
	}
	p.kill()
	if d := read(); d != 0 {
		t.Errorf("the clock is off by %v after the holder died", d)
	}
	if set("an-earlier-start", time.Hour); read() != 0 {
		t.Errorf("the clock is off by %v after a reboot", read())
	}
}

// A foreign or unusable file is reported in one line, and is not modified.
func TestForeignFiles(t *testing.T) {
	for want, spoil := range map[string]func(path string){
		"not a database":             func(path string) { os.WriteFile(path, []byte(strings.Repeat("somebody's text ", 20)), 0o600) },
		"another program's database": func(path string) { sql(t, path, "CREATE TABLE users (id)") },
		"another version":            func(path string) { sql(t, path, "CREATE TABLE lockrun2 (id)") },
		"is missing":                 func(path string) { acquire(t, backend(t, path), "k"); sql(t, path, "DROP TABLE "+table) },
		"no such column":             func(path string) { sql(t, path, "CREATE TABLE "+table+" (name)") },
		"unable to open":             func(path string) { os.Mkdir(path, 0o700) },
		"does not exist":             func(path string) { os.Remove(filepath.Dir(path)) },
		"not a directory":            func(path string) { os.Remove(filepath.Dir(path)); os.WriteFile(filepath.Dir(path), nil, 0o600) },
		"locked by another process; run fuser -v /": func(path string) { acquire(t, backend(t, path), "x"); sql(t, path, "BEGIN IMMEDIATE") },
	} {
		path := file(t)
		spoil(path)
		before, _ := os.ReadFile(path)
		synctest.Test(t, func(t *testing.T) { // time only passes while the store waits for a lock
			_, err := backend(t, path).Acquire(backendtest.Within(t, time.Second), request("k"))
			backendtest.Fails(t, err, !strings.Contains(want, "locked"), want)
		})
		if after, _ := os.ReadFile(path); string(after) != string(before) {
			t.Errorf("%s: the file was changed", want)
		}
	}
}

func TestReadOnly(t *testing.T) {
	path := file(t)
	s := opened(t, path, backends.Options{ReadOnly: true})
	for _, what := range []string{"missing", "empty"} {
		if items, now, err := s.Load(t.Context(), "k/x"); err != nil || items[0].Version != "" || now.IsZero() {
			t.Errorf("%s: %v, %v, %v", what, items, now, err)
		}
		if names, err := s.List(t.Context(), "k/"); err != nil || len(names) > 0 {
			t.Errorf("%s: %v, %v", what, names, err)
		}
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) != (what == "missing") {
			t.Errorf("%s: %v", what, err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	acquire(t, backend(t, path), "x") // also initialises the empty file
	if items, _, err := s.Load(t.Context(), "k/x"); err != nil || items[0].Version == "" {
		t.Errorf("%v, %v", items, err)
	}
}

// Root and two members of a group can acquire the lease in turn, whoever created the database, even
// if each is killed while holding the lease.
func TestUsersOfAGroup(t *testing.T) {
	if os.Geteuid() != 0 {
		testserver.Missing(t, "only root can become other users")
	}
	const group = 61000
	alice := &syscall.Credential{Uid: 61001, Gid: 61001, Groups: []uint32{group}}
	bob := &syscall.Credential{Uid: 61002, Gid: 61002, Groups: []uint32{group}}
	stranger := &syscall.Credential{Uid: 61003, Gid: 61003}
	for _, order := range [][]*syscall.Credential{{nil, alice, bob}, {alice, nil, bob}, {bob, alice, nil}} {
		dir, err := os.MkdirTemp("", "lockrun-group-*")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { os.RemoveAll(dir) })
		if err := errors.Join(os.Chown(dir, 0, group), os.Chmod(dir, 0o770|fs.ModeSetgid)); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, "lockrun.db")
		for _, who := range append(order, order...) {
			hold(t, who, path).kill()
		}
		if line := start(t, stranger, path, "k").run(); !strings.Contains(line, "permission denied") {
			t.Errorf("a user outside the group got %s", line)
		}
		os.Chmod(path, 0o600)
		if line := start(t, stranger, path, "k").run(); !strings.Contains(line, "group 61000, mode 2770; running as user 61003") {
			t.Errorf("a user outside the group got %s", line)
		}
	}
}

func TestDoctor(t *testing.T) {
	path := file(t)
	finds := func(pattern string) {
		synctest.Test(t, func(t *testing.T) { // Doctor gives a write only one second
			backendtest.Findings(t, opened(t, path, backends.Options{ReadOnly: true}), pattern)
		})
	}
	for range 2 {
		finds("^$")
		start(t, nil, path, "k").run()
	}
	c := sql(t, path, "PRAGMA wal_checkpoint(TRUNCATE)", "BEGIN IMMEDIATE")
	finds("^failed write: the database is locked by another process")
	if _, err := c.query("ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	data, _ := os.ReadFile(path)
	for i := 8192; i < len(data); i++ {
		data[i] = 'x'
	}
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	finds("failed integrity: ")
}

func TestForeignValue(t *testing.T) {
	path := file(t)
	sql(t, path, schema, "INSERT INTO "+table+" VALUES ('k/foreign', '1', x'')")
	backendtest.Foreign(t, opened(t, path, backends.Options{}))
}

// The first run calls flock on the directory. That call ignores the context, just as I/O on a hung
// disk does.
func TestHangingSystemCall(t *testing.T) {
	path := file(t)
	dir, err := os.Open(filepath.Dir(path))
	if err != nil || unix.Flock(int(dir.Fd()), unix.LOCK_EX) != nil {
		t.Fatal("cannot lock the directory:", err)
	}
	s := opened(t, path, backends.Options{})
	_, _, err = s.Load(backendtest.Within(t, 500*time.Millisecond), "k/x")
	backendtest.Fails(t, err, backendtest.Temporary, "timed out")
	dir.Close()
	backendtest.Acquire(t, s, "k")
}

func TestWrongPaths(t *testing.T) {
	backendtest.WrongURLs(t, Open, map[string]string{"sqlite://x.db": "with three slashes", "sqlite:///tmp/": "must contain an absolute path"})
	if _, err := DefaultPath(func(string) string { return "relative" }, 1000); err == nil || !strings.Contains(err.Error(), "neither XDG_STATE_HOME nor HOME") {
		t.Errorf("DefaultPath = %v", err)
	}
}
