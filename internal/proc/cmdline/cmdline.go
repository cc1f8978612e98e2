// Package cmdline hides parts of a process's command line, which every user can read with ps.
package cmdline

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// originalName names the memory file that keeps the original command line.
const originalName = "lockrun-arguments"

// Original returns the command line with which a process was started, even if the process has
// called [Overwrite]. Arguments that were erased or hidden may be returned as they are visible, and
// so is everything for a user who may not read the process's environment. The result has at least
// one word, which is empty if the process has exited.
func Original(pid int) []string {
	// Read the visible version first. If it is already overwritten, the memory file is complete.
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))

	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, fd := range descriptors {
		if target, _ := os.Readlink(fd); target != "/memfd:"+originalName+" (deleted)" {
			continue
		}
		if original, _ := os.ReadFile(fd); len(original) == len(text) {
			text = original
		}
	}

	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}
