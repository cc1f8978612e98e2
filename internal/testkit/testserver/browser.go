package testserver

import (
	"bytes"
	"fmt"
	"os/exec"
	"path/filepath"
)

// oldestNode is the oldest major version of Node.js that the Playwright in downloads accepts.
const oldestNode = 20

// Browser runs a Node.js script with the path of Chromium as its first argument. If the script
// fails, so does the test.
func Browser(t TB, script string, args ...string) {
	t.Helper()
	Need(t, "chromium", "node", "npm")
	needRecentNode(t)
	dir := fetched(t, "browser")
	node := exec.Command("node", append([]string{script, find("chromium")}, args...)...)
	node.Env = append(withHome(newDir(t)), "NODE_PATH="+filepath.Join(dir, "node_modules"))
	if out, err := node.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func needRecentNode(t TB) {
	t.Helper()
	var major int
	version, err := exec.Command("node", "--version").Output()
	if err == nil {
		_, err = fmt.Sscanf(string(version), "v%d.", &major)
	}
	if err != nil {
		t.Fatalf("node --version printed %q: %v", version, err)
	}

	if major < oldestNode {
		Missing(t, fmt.Sprintf("Node.js %s is too old for Playwright: install version %d or later",
			bytes.TrimSpace(version), oldestNode))
	}
}
