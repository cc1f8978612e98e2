package process

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDescriptorsAreCloseOnExecOnEachSystem(t *testing.T) {
	withoutFdescfs := t.TempDir()
	for _, name := range []string{"0", "1", "2"} {
		if err := os.WriteFile(filepath.Join(withoutFdescfs, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for system, list := range map[string]string{
		"this system":         "/dev/fd",
		"FreeBSD":             withoutFdescfs,
		"Linux without /proc": filepath.Join(withoutFdescfs, "missing"),
	} {
		inherited, err := unix.FcntlInt(uintptr(unix.Stderr), unix.F_DUPFD, 200)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(inherited)

		hideFiles(list)
		if flags, _ := unix.FcntlInt(uintptr(inherited), unix.F_GETFD, 0); flags&unix.FD_CLOEXEC == 0 {
			t.Errorf("%s: a child would inherit descriptor %d", system, inherited)
		}
	}
}
