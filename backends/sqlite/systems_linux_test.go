package sqlite

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testserver/seccomp"
)

func TestNetworkFileSystemNames(t *testing.T) {
	for fsType, want := range map[string]string{
		"nfs": "NFS", "smbfs": "SMB", "fusefs.sshfs": "FUSE", "macfuse": "FUSE",
		"apfs": "", "zfs": "", "ufs": "", "nullfs": "", "tmpfs": "",
	} {
		if got := networkNamed(fsType); got != want {
			t.Errorf("%s is %q, want %q", fsType, got, want)
		}
	}
}

func TestHasRoom(t *testing.T) {
	if hasRoom(int64(-5000), uint64(4096)) {
		t.Error("hasRoom accepts FreeBSD's negative count of free blocks")
	}
	if hasRoom(uint64(100), uint32(4096)) || !hasRoom(uint64(1<<62), uint32(4096)) {
		t.Error("hasRoom miscalculates the free space")
	}
}

func TestBootOffset(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"monotonic           5         0\nboottime         1000         7\n": 1000*time.Second + 7,
		"monotonic           0         0\nboottime           -2 500000000\n": -1500 * time.Millisecond,
		"1 5 0\n7 60 0\n": time.Minute,
	} {
		if got, found := bootOffset(text); !found || got != want {
			t.Errorf("%q: got %v, %v", text, got, found)
		}
	}
}

// startVia starts a helper for the key k through the wrapper command, with the system calls in
// refusals blocked.
func startVia(t *testing.T, refusals []seccomp.Refusal, path, mode string, wrapper ...string) *proc {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}

	p := &proc{Cmd: exec.Command("env", append(wrapper, exe, path, "k", mode)...)}
	p.start(t, func() error { return seccomp.Do(refusals, p.Start) })
	return p
}

// A time namespace shifts the boot clock but keeps the boot ID. In each case, the two runs' clocks
// differ by more than the lease's TTL of one hour.
func TestTimeNamespace(t *testing.T) {
	ahead := func(d time.Duration) []string {
		return []string{"unshare", "--user", "--map-root-user", "--time", fmt.Sprint("--boottime=", int(d.Seconds()))}
	}
	if out, err := exec.Command("env", append(ahead(time.Hour), "true")...).CombinedOutput(); err != nil {
		t.Skipf("cannot create a time namespace: %s", out)
	}

	for name, c := range map[string]struct{ holder, other []string }{
		"the second run is ahead": {nil, ahead(24 * time.Hour)},
		"the holder is behind":    {ahead(time.Hour), ahead(24 * time.Hour)},
		"the holder is ahead":     {ahead(24 * time.Hour), nil},
	} {
		path := file(t)
		if line := startVia(t, nil, path, "hold", c.holder...).run(); line != "held" {
			t.Fatalf("%s: the holder printed %q, want held", name, line)
		}

		if line := startVia(t, nil, path, "", c.other...).run(); line != "skipped" {
			t.Errorf("%s: a second run printed %q, want skipped", name, line)
		}

		_, now, err := opened(t, path, backends.Options{}).Load(t.Context())
		if off := time.Until(now); err != nil || off.Abs() > time.Minute {
			t.Errorf("%s: outside the namespace, the store's clock is off by %v: %v", name, off, err)
		}
	}
}

// macOS and some sandboxes have a boot ID but no file locks that prove a holder is alive. The
// store's clock is never reset there.
func TestWithoutLivenessProofs(t *testing.T) {
	path := file(t)
	if line := startVia(t, seccomp.FileLocks, path, "hold").run(); line != "held" {
		t.Fatalf("the holder printed %q, want held", line)
	}
	if line := startVia(t, seccomp.FileLocks, path, "").run(); line != "skipped" {
		t.Errorf("a second run printed %q, want skipped", line)
	}

	sql(t, path, "BEGIN IMMEDIATE")
	output := startVia(t, seccomp.FileLocks, path, "inspect").run()
	if !strings.HasPrefix(output, "<nil>") {
		t.Errorf("a read failed while a writer held the lock: %s", output)
	}
	if !strings.Contains(output, "held until it expires") {
		t.Errorf("doctor reported %s", output)
	}
}
