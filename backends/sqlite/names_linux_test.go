package sqlite

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// A symbolic link may exist before its database does. Runs that use the link and runs that use the
// file must still exclude each other.
func TestLinkedFile(t *testing.T) {
	path, link := file(t), file(t)
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	r := request("k")
	r.RunID = "today"
	l, err := backend(t, link).Acquire(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	if line := start(t, nil, path, "k").run(); line != "skipped" {
		t.Errorf("while the key was held through the link, a run printed %s, want skipped", line)
	}
	backendtest.Release(t, l)
}

// SQLite keeps part of the database in other files in the same directory, which a container would
// not see if it mounted only the database file.
func TestFileMountedAlone(t *testing.T) {
	path, mounted := file(t), file(t)
	start(t, nil, path, "k").run()
	if err := os.WriteFile(mounted, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	in := func(script string) string {
		c := exec.Command("unshare", "--user", "--map-root-user", "--mount", "sh", "-c", `mount --bind "$1" "$2" && `+script, "sh", path, mounted, exe)
		c.Env = append(os.Environ(), helper+"=1")
		out, err := c.CombinedOutput()
		switch {
		case err != nil && script == "true":
			testserver.Missing(t, fmt.Sprintf("nothing can be mounted here: %v, %s", err, out))
		case err != nil:
			t.Errorf("%s: %v, %s", script, err, out)
		}
		return string(out)
	}
	in("true")
	if out := in(`"$3" "$2" k ""`); !strings.Contains(out, "mount the whole directory") {
		t.Errorf("with only the file mounted, the run printed %q", out)
	}
	if out := in(`mount --bind "${1%/*}" "${2%/*}" && "$3" "${2%/*}/` + filepath.Base(path) + `" k ""`); !strings.HasSuffix(out, "ran\n") {
		t.Errorf("with the whole directory mounted, the run printed %q", out)
	}
}

func TestNetworkFileSystem(t *testing.T) {
	networks[unix.PROC_SUPER_MAGIC] = "NFS"
	defer delete(networks, unix.PROC_SUPER_MAGIC)
	backendtest.Refuses(t, opened(t, "/proc/lockrun.db", backends.Options{}), backendtest.Permanent, `network file system \(NFS\).*local disk`)
}
