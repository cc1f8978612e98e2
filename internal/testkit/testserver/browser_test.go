package testserver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestBrowserNeedsRecentNode(t *testing.T) {
	notShort(t, "node")
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	t.Setenv("XDG_CACHE_HOME", dir)

	for _, c := range []struct{ ci, version, want string }{
		{"", "v18.20.4", "skipped: Node.js v18.20.4 is too old"},
		{"true", "v18.20.4", "failed: Node.js v18.20.4 is too old"},
		{"", "v20.0.0", "skipped: browser is missing"},
	} {
		t.Setenv("CI", c.ci)
		for _, program := range []string{"chromium", "node", "npm"} {
			testutil.Check(t, os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\necho "+c.version), 0o755))
		}

		if got := ending(func(tb TB) { Browser(tb, "script.js") }); !strings.HasPrefix(got, c.want) {
			t.Errorf("with CI=%s and %s: %q, want %q", c.ci, c.version, got, c.want)
		}
	}
}
