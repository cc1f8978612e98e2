// Package cmdline removes secrets from a process's command line, which every user can read with ps.
package cmdline

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// originalName names the memory file in which [Overwrite] keeps the original command line.
const originalName = "lockrun-arguments"

// Original returns the command line with which a process was started, even if the process has
// called [Overwrite]. A user who may not read the process's environment gets the overwritten
// version. The result has at least one word, which is empty if the process has exited.
func Original(pid int) []string {
	path := fmt.Sprintf("/proc/%d/cmdline", pid)

	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, fd := range descriptors {
		if target, _ := os.Readlink(fd); target == "/memfd:"+originalName+" (deleted)" {
			path = fd
		}
	}

	text, _ := os.ReadFile(path)
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}
