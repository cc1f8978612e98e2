package testserver

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// freePort reserves a TCP port until the test ends. It binds the UDP port with the same number, so
// that other test processes see the reservation.
//
// The port is below the ephemeral range, so that no outgoing connection can take it while its
// server restarts. The same holds for port+10000, which Redis Cluster also uses.
func freePort(t TB) int {
	t.Helper()
	for range 1000 {
		port := 10100 + rand.IntN(10000)
		mine, err := net.ListenPacket("udp", addr(port))
		if err != nil {
			continue
		}
		// Probe by connecting instead of listening, because a child that is being forked
		// concurrently could inherit the listener and keep the port busy.
		if listens(port) != nil {
			t.Cleanup(func() { mine.Close() })
			return port
		}
		mine.Close()
	}
	t.Fatalf("no port is free between 10100 and 20100")
	return 0
}

// FreePort reserves a port for a server that a test starts by itself.
func FreePort(t TB) int { return freePort(t) }

func addr(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

const dirPrefix = "lockrun-server-"

// newDir creates a directory that is removed when the test ends. t.TempDir is unsuitable, because
// other users cannot enter it and its path is too long for a Unix socket.
func newDir(t TB) string {
	t.Helper()
	sweep()
	dir, err := os.MkdirTemp("", fmt.Sprintf("%s%d-", dirPrefix, os.Getpid()))
	if err == nil {
		err = os.Chmod(dir, 0o755)
	}
	if err != nil {
		t.Fatalf("cannot create a directory for a server: %v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// withHome returns this process's environment, modified so that a program keeps its settings and
// caches in dir instead of the user's home.
func withHome(dir string) []string {
	env := slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "XDG_") })
	return append(env, "HOME="+dir)
}

// sweep removes the directories left by killed test processes, since each can hold tens of
// megabytes.
var sweep = sync.OnceFunc(func() {
	all, _ := filepath.Glob(filepath.Join(os.TempDir(), dirPrefix+"*"))
	for _, dir := range all {
		var pid int
		_, err := fmt.Sscanf(filepath.Base(dir), dirPrefix+"%d-", &pid)
		if err == nil && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			_ = os.RemoveAll(dir)
		}
	}
})

// cached returns a directory in the user's cache, and calls build to fill it on first use. Other
// processes wait until the build has finished.
func cached(name string, build func(dir string) error) (string, error) {
	root, err := os.UserCacheDir()
	if err != nil {
		root = filepath.Join(os.TempDir(), fmt.Sprint("lockrun-cache-", os.Getuid()))
	}
	dir := filepath.Join(root, "lockrun-testserver", name)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return "", err
	}
	lock, err := os.Create(dir + ".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close() // unlocks
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", err
	}
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	next := dir + ".new"
	if err := errors.Join(os.RemoveAll(next), os.MkdirAll(next, 0o755)); err != nil {
		return "", err
	}
	if err := build(next); err != nil {
		return "", err
	}
	return dir, os.Rename(next, dir)
}

// template caches the files of an empty database. fill runs in a temporary directory, because user
// cannot enter root's cache.
func template(name, user string, fill func(dir string) error) (string, error) {
	return cached(name, func(next string) error {
		tmp, err := os.MkdirTemp("", "lockrun-template-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(tmp)
		if err := errors.Join(chownAll(tmp, user), fill(tmp)); err != nil {
			return err
		}
		return os.CopyFS(next, os.DirFS(tmp))
	})
}
