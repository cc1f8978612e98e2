package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// withoutWAL returns a database with a rollback journal, like a backup made by VACUUM INTO.
func withoutWAL(t *testing.T) string {
	path := file(t)
	sql(t, path, schema, "CREATE TABLE orders (id)")
	return path
}

func TestWithoutWAL(t *testing.T) {
	path := withoutWAL(t)
	for _, key := range []string{"first", "second"} { // closing the first store must not block the second
		s := opened(t, path, backends.Options{})
		_, _, err := s.Swap(backendtest.Within(t, 10*time.Second), "x/"+key, "", nil)
		testutil.Check(t, errors.Join(err, s.Sync(t.Context()), s.Close()))
	}

	var all []*proc
	for i := range 10 {
		all = append(all, start(t, nil, path, fmt.Sprint("k", i)))
	}
	for _, p := range all {
		p.in.Close()
	}
	for _, p := range all {
		if line := p.line(); line != "ran" {
			t.Errorf("a concurrent run printed %s, want ran", line)
		}
	}

	backendtest.Findings(t, opened(t, path, backends.Options{ReadOnly: true}), "^advice journal: the journal mode is delete; .*WAL.*$")
}

// Without WAL, a writer changes the database file itself, so a reader must not bypass its lock.
func TestReaderWithoutWALWaitsForTheWriter(t *testing.T) {
	path := withoutWAL(t)
	sql(t, path, "BEGIN EXCLUSIVE")

	_, _, err := opened(t, path, backends.Options{ReadOnly: true}).Load(backendtest.Within(t, 100*time.Millisecond), "k/k")
	if err == nil {
		t.Error("the reader ignored the writer's lock")
	}
}

func TestDoctorChecksTheIndex(t *testing.T) {
	path := file(t)
	c := sql(t, path, "PRAGMA journal_mode=WAL", "CREATE TABLE "+table+" (name TEXT, version TEXT PRIMARY KEY, data BLOB)",
		"CREATE UNIQUE INDEX pair ON "+table+" (name, version)", "CREATE UNIQUE INDEX part ON "+table+" (name) WHERE name > 'k'")
	s := opened(t, path, backends.Options{ReadOnly: true})
	backendtest.Findings(t, s, "^failed index: .*$")

	_, err := c.query(regexp.MustCompile(`CREATE UNIQUE INDEX .*?\)`).FindString(remedyOf(t, s, "index")))
	testutil.Check(t, err)
	backendtest.Findings(t, s, "^$")
}

func remedyOf(t *testing.T, s *Store, name string) string {
	for _, check := range s.Doctor(t.Context()) {
		if check.Check == name {
			return check.Remedy
		}
	}
	return ""
}

// publicDir returns a directory that all users can enter.
func publicDir(t *testing.T) string {
	if os.Geteuid() != 0 {
		testserver.Missing(t, "only root can become other users")
	}
	dir, err := os.MkdirTemp("/tmp", "lockrun-public-*")
	testutil.Check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	testutil.Check(t, os.Chmod(dir, 0o755))
	return dir
}

// namedFiles returns the database file, and those of its companions that remedy mentions.
func namedFiles(path, remedy string) []string {
	files := []string{path}
	for _, suffix := range []string{"-wal", "-shm"} {
		if strings.Contains(remedy, suffix) {
			files = append(files, path+suffix)
		}
	}
	return files
}

func TestDoctorNoticesReadableOutput(t *testing.T) {
	dir := publicDir(t)
	path := filepath.Join(dir, "lockrun.db")
	s := opened(t, path, backends.Options{})
	backendtest.Acquire(t, s, "k")
	for _, name := range namedFiles(path, "-wal -shm") { // as earlier releases created them
		testutil.Check(t, os.Chmod(name, 0o644))
	}
	backendtest.Findings(t, s, "^$")

	_, _, err := s.Swap(t.Context(), "o/k/1", "", []byte("output"))
	testutil.Check(t, errors.Join(err, os.Chmod(dir, 0o750)))
	backendtest.Findings(t, s, "^$")

	testutil.Check(t, os.Chmod(dir, 0o755))
	backendtest.Findings(t, s, "^advice privacy: .*stored output; .*lockrun check.*group.*chmod o-r.*$")

	const monitoring = 61000
	for _, name := range namedFiles(path, remedyOf(t, s, "privacy")) {
		testutil.Check(t, errors.Join(os.Chown(name, 0, monitoring), os.Chmod(name, 0o640)))
	}
	backendtest.Findings(t, s, "^$")
	for group, want := range map[uint32]string{monitoring: "<nil>", 61003: "permission denied"} {
		if line := start(t, &syscall.Credential{Uid: 61001, Gid: group}, path, "k", "read").run(); !strings.Contains(line, want) {
			t.Errorf("a reader in group %d got %s, want %s", group, line, want)
		}
	}
}

func TestRemedyAfterRootRanFirst(t *testing.T) {
	user := &syscall.Credential{Uid: 61001, Gid: 61001}
	dir := publicDir(t)
	path := filepath.Join(dir, "lockrun.db")
	testutil.Check(t, os.Chown(dir, 61001, 61001))
	start(t, nil, path, "k").run()

	message := start(t, user, path, "k").run()
	_, remedy, _ := strings.Cut(message, "make ")
	for _, name := range namedFiles(path, remedy) {
		testutil.Check(t, errors.Join(os.Chown(name, 0, 61001), os.Chmod(name, 0o664)))
	}
	testutil.Check(t, os.Chmod(dir, 0o775|fs.ModeSetgid))

	if line := start(t, user, path, "k").run(); line != "ran" || strings.Contains(remedy, "another file") {
		t.Errorf("the first error was %s\nand after its remedy: %s", message, line)
	}
}
