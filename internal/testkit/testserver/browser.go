package testserver

import (
	"os/exec"
	"path/filepath"
)

// Browser runs a Node.js script with the path of Chromium as its first argument. If the script
// fails, so does the test.
func Browser(t TB, script string, args ...string) {
	t.Helper()
	Need(t, "chromium", "node", "npm")
	dir := fetched(t, "browser")
	node := exec.Command("node", append([]string{script, find("chromium")}, args...)...)
	node.Env = append(withHome(newDir(t)), "NODE_PATH="+filepath.Join(dir, "node_modules"))
	if out, err := node.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}
