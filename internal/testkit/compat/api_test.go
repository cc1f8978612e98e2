package compat

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/objects"
	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const module = releases.Module

// inPrograms matches changes in main packages, which cannot be imported.
var inPrograms = regexp.MustCompile(`^- ([A-Z(]|\./(bench|platforms|torture)[./]|package \S+/(bench|platforms|torture)[/:])`)

// inHarness matches changes in the compat packages, which work only inside a clone of lockrun.
var inHarness = regexp.MustCompile(`^- package \S+/compat[/:]`)

// lostSinceOldest matches the incompatible changes since the oldest release that CHANGELOG.md
// lists.
var lostSinceOldest = regexp.MustCompile(strings.Join([]string{
	`backends\.(Backend\.Wait|Lease\.Files|OpenFunc|SameRun|State):`,
	`backends/(sqlite|redis|kafka|zookeeper|firestore)\.Open:`,
	`backends/(memory|backendtest)\.`,
	`backends/(paired|recorded|kafka/ledger|kafka/wire|sqlite/mattn|sqlite/modernc): removed`,
}, "|"))

// nowAnAlias is apidiff's report of a type that moved and left an alias behind. TestAMovedType
// checks that the alias is compatible.
const nowAnAlias = "- ./backends/objects.Store: changed from Store to " + module + "/backends/objects/internal/bucket.Store"

// takesAnInternalType matches the functions whose parameter type *testserver.Proxy has moved. The
// type is internal, so no other module could name or construct it.
var takesAnInternalType = regexp.MustCompile(`^- \./backends/backendtest\.(Reconnects|RunNetwork|NoticeSuffices|SparesConnections): changed from .*/internal/testserver\.Proxy`)

// inLockSettings matches the fields of the unexported parameter of lock.Option. No other module can
// name that type, and therefore none can write an Option that uses the fields.
var inLockSettings = regexp.MustCompile(`^- \./lock\.settings\.`)

func TestAMovedType(t *testing.T) {
	t.Parallel()
	_ = objects.Store{HTTP: backends.HTTP{}}
	var _ interface {
		Billed() bool
		Delete(ctx context.Context, names ...string) error
		Doctor(ctx context.Context) []backends.Check
		Init(ctx context.Context) error
		InitPlan() string
		List(ctx context.Context, prefix string) ([]string, error)
		ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error)
		Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error)
		Name() string
		Remove(ctx context.Context, name, version string) error
		Scope(ctx context.Context) (string, error)
		Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error)
	} = new(objects.Store)

	u, err := backends.ParseURL("s3://bucket?region=eu-west-1&endpoint=http://127.0.0.1:1")
	testutil.Check(t, err)
	store, err := objects.Open(u, backends.Options{})
	testutil.Check(t, err)
	defer store.Close()

	if _, ok := store.(*objects.Store); !ok {
		t.Errorf("objects.Open returns a %T", store)
	}
}

func output(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOPROXY=off"), &strings.Builder{}

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v (did make ci-needs run?)\n%v", cmd, err, cmd.Stderr)
	}
	return strings.TrimSpace(string(out))
}

func TestGoAPI(t *testing.T) {
	t.Parallel()
	built(t, releases.Latest()) // apidiff is downloaded with the releases

	apidiff := output(t, "../../..", "go", "tool", "-modfile=tools/go.mod", "-n", "apidiff")
	today := filepath.Join(t.TempDir(), "api")
	output(t, "../../..", apidiff, "-m", "-w", today, module)

	for _, r := range releases.All {
		// The format of the cached file depends on the versions of Go and apidiff.
		version := sha256.Sum256([]byte(runtime.Version() + testutil.ReadFile(t, "../../../tools/go.mod")))
		released, err := r.Cached(fmt.Sprintf("api-%.4x", version), func(file string) error {
			output(t, source(t, r), apidiff, "-m", "-w", file, module)
			return nil
		})
		testutil.Check(t, err)

		changes := output(t, "../../..", apidiff, "-m", "-incompatible", released, today)
		for change := range strings.Lines(changes) {
			unusable := inPrograms.MatchString(change) || inHarness.MatchString(change) ||
				takesAnInternalType.MatchString(change) || inLockSettings.MatchString(change)
			listed := r == oldest && lostSinceOldest.MatchString(change)
			if !unusable && !listed && strings.TrimSpace(change) != nowAnAlias {
				t.Errorf("since %s: %s", r.Commit, change)
			}
		}
	}
}

// The same program must work with both the oldest release and the current source, and must find its
// data after the migration.
func TestAProgramOfTheOldestRelease(t *testing.T) {
	t.Parallel()
	built(t, oldest)
	server := testserver.StartMariaDB(t, testserver.MariaDBConfig{})
	server.Exec("CREATE USER jobs IDENTIFIED BY 'secret'")
	server.Exec("GRANT SELECT, INSERT, UPDATE, DELETE ON lockrun.* TO jobs")
	old, today := hosts(t, oldest, server.URL())
	program, err := filepath.Abs("testdata/program.go")
	testutil.Check(t, err)
	prints := func(want, dir string, ids ...string) {
		args := append([]string{"run", program, "mysql://jobs@" + server.Addr() + "/lockrun", "secret"}, ids...)
		if got := output(t, dir, "go", args...); got != want {
			t.Errorf("built in %s, the program printed %q, want %q", dir, got, want)
		}
	}

	old.exits(0, "init")
	prints("ran", source(t, oldest), "1")

	today.exits(69, "migrate -b "+server.URLFor("jobs", "secret")).contains("CREATE, ALTER and DROP")
	today.exits(0, "migrate")
	prints("done\nran", "../../..", "1", "2")
}
