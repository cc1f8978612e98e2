package testserver

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
)

// attributes gives a server its own process group, and makes it die with this process.
//
// The user is set here because a server that switches users itself (mariadbd --user) loses its
// Pdeathsig.
func attributes(user *syscall.Credential) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL, Credential: user}
}

// halted matches the stat file of a thread that is stopped or dead. The name before the state can
// contain parentheses.
var halted = regexp.MustCompile(`\) [TZ] [^)]*$`)

// stopped returns nil once all threads of a process have stopped.
func stopped(pid int) error {
	tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, task := range tasks {
		stat, err := os.ReadFile(task) // it is missing if the thread has exited
		if err == nil && !halted.Match(stat) {
			return fmt.Errorf("a thread is not stopped: %s", stat)
		}
	}
	return nil
}
