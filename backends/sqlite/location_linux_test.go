package sqlite

import (
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// The first run creates the default store's directory, so its file system is that of a parent.
func TestMissingDirectoryOnANetworkFileSystem(t *testing.T) {
	home := t.TempDir()
	var st unix.Statfs_t
	testutil.Check(t, unix.Statfs(home, &st))
	kind := int64(uint32(st.Type))
	networks[kind] = "FUSE"
	defer delete(networks, kind)

	path := filepath.Join(home, ".local/state/lockrun/lockrun.db")
	backendtest.Findings(t, opened(t, path, backends.Options{}), `(?m)^\w+ file system: .*network file system \(FUSE\)`)

	if err := checkLocation(path); err != nil {
		t.Errorf("the only run of a disposable container fails: %v", err)
	}
}
