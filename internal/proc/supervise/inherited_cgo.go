//go:build linux && cgo && !portable

package supervise

/*
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

uint64_t lockrun_ignored, lockrun_blocked;
int lockrun_closed;
long lockrun_slack;

// This constructor records the inherited state before the Go runtime changes it. It uses raw system
// calls, because libc's wrappers hide the signals that libc reserves for itself.
__attribute__((constructor)) static void record_inherited(void) {
	for (int sig = 1; sig <= 64; sig++) {
		void (*action[8])(int); // the kernel's structure starts with the handler
		if (syscall(SYS_rt_sigaction, sig, NULL, action, sizeof(uint64_t)) == 0 && action[0] == SIG_IGN)
			lockrun_ignored |= UINT64_C(1) << (sig - 1);
	}

	syscall(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &lockrun_blocked, sizeof(uint64_t));

	for (int fd = 0; fd < 3; fd++)
		if (fcntl(fd, F_GETFD) < 0)
			lockrun_closed |= 1 << fd;
}

// Raise the timer slack to 1 ms, which is precise enough for all of lockrun's timers. Otherwise the
// Go runtime's sysmon thread wakes every 20 us during startup, causing a third of a run's context
// switches. Threads created later inherit the setting.
__attribute__((constructor)) static void relax_timers(void) {
	lockrun_slack = syscall(SYS_prctl, PR_GET_TIMERSLACK, 0, 0, 0, 0);
	if (lockrun_slack > 0 && lockrun_slack < 1000000)
		syscall(SYS_prctl, PR_SET_TIMERSLACK, 1000000L, 0, 0, 0);
}
*/
import "C"

import (
	"time"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

func readInherited() processState {
	return processState{
		ignored: guard.SignalSet(C.lockrun_ignored),
		blocked: guard.SignalSet(C.lockrun_blocked),
		closed:  int(C.lockrun_closed),
		slack:   time.Duration(C.lockrun_slack),
	}
}
