package testserver

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// attributes gives a server its own process group, and makes it die with this process.
//
// The user is set here because a server that switches users itself (mariadbd --user) loses its Pdeathsig.
func attributes(user *syscall.Credential) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL, Credential: user}
}

// stopped returns nil once all threads of a process have stopped.
func stopped(pid int) error {
	tasks, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, task := range tasks {
		// The name before the state can contain parentheses. A missing file means that the thread has exited.
		stat, err := os.ReadFile(task)
		if err == nil && !strings.HasPrefix(string(stat[strings.LastIndexByte(string(stat), ')')+1:]), " T") {
			return fmt.Errorf("a thread is not stopped: %s", stat)
		}
	}
	return nil
}
