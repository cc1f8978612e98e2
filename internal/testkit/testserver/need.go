package testserver

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// extraDirs are searched after PATH, for daemons, libraries and jars.
var extraDirs = []string{"/usr/sbin", "/usr/local/sbin", "/usr/local/bin",
	"/usr/lib/galera", "/usr/lib64/galera-4", "/usr/lib/x86_64-linux-gnu/faketime", "/usr/lib/aarch64-linux-gnu/faketime", "/usr/lib/faketime", "/usr/share/java",
	"/usr/lib/google-cloud-sdk/platform/cloud-firestore-emulator"}

// Need calls [Missing] if one of the programs is not installed. Under -short, it always skips the
// test.
func Need(t TB, programs ...string) {
	t.Helper()
	notShort(t, strings.Join(programs, ", "))
	for _, p := range programs {
		if find(p) == "" {
			Missing(t, p+" is missing here: run make ci-needs")
		}
	}
}

// Missing skips a test that cannot run here. If CI=true it fails the test instead, because nobody
// notices skips there. The Firestore emulator is exempt, since no distribution packages it.
func Missing(t TB, why string) {
	t.Helper()
	if os.Getenv("CI") == "true" && !strings.HasPrefix(why, "cloud-firestore-emulator.jar") {
		t.Fatalf("%s", why)
	}

	if _, isTest := t.(testing.TB); isTest {
		AnnounceSkip(why)
	}
	t.Skipf("%s", why)
}

// notShort skips the test under -short.
func notShort(t TB, what string) {
	t.Helper()
	// testing.Short panics outside a test.
	if testing.Testing() && testing.Short() {
		t.Skipf("needs %s, which -short leaves out", what)
	}
}

// find returns the path of a program or library, or "".
func find(name string) string {
	if p, err := exec.LookPath(name); err == nil {
		return p
	}
	versions, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	for _, dir := range append(versions, extraDirs...) {
		p := filepath.Join(dir, name)
		if info, err := os.Stat(p); err == nil && !info.IsDir() {
			return p
		}
	}
	return ""
}
