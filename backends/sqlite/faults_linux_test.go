package sqlite

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends/backendtest"
)

// On a full disk, Acquire fails with a remedy, but a held lease can still be renewed and released.
func TestFullDisk(t *testing.T) {
	path := file(t)
	dir := filepath.Dir(path)
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=2m"); err != nil {
		t.Skipf("this user may not mount: %v", err)
	}
	t.Cleanup(func() { unix.Unmount(dir, unix.MNT_DETACH) })
	fill := func() {
		f, _ := os.Create(filepath.Join(dir, "ballast"))
		defer f.Close()
		for size := 64 << 10; size > 0; size /= 2 {
			for err := error(nil); err == nil; _, err = f.Write(make([]byte, size)) {
			}
		}
	}
	b := backend(t, path)
	fill()
	if _, err := b.Acquire(t.Context(), request("k")); err == nil || !strings.Contains(err.Error(), "free some space") {
		t.Errorf("Acquire = %v", err)
	}
	os.Remove(filepath.Join(dir, "ballast"))
	l := acquire(t, b, "k")
	fill()
	for i := range 30 {
		if err := l.Renew(t.Context(), time.Hour); err != nil {
			t.Fatalf("renewal %d: %v", i, err)
		}
	}
	backendtest.Release(t, l)
}
