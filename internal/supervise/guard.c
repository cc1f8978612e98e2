//go:build linux

// The guard is a process that outlives lockrun by a moment. It reads messages from a pipe that only lockrun can write to. It
// kills the tree if the pipe ends (lockrun has died) or the deadline passes (lockrun is frozen). See guard.go.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "native.h"

enum { PATIENCE_MS = 20, MOST_FDS = 16 };

// ---- The start, in two steps. At first the guard shares lockrun's memory and sleeps, which makes a short run a tenth faster.
// It calls exec after 20 ms, or as soon as lockrun dies.

static struct {
	char marker[512];
	int fds[MOST_FDS], n;
} start;

// place makes fds[i] descriptor i and closes the rest. They are moved out of the way first, since any of them may stand
// where another belongs.
static int place(void) {
	int moved[MOST_FDS];
	for (int i = 0; i < start.n; i++)
		if ((moved[i] = fcntl(start.fds[i], F_DUPFD_CLOEXEC, start.n)) < 0)
			return -1;
	for (int i = 0; i < start.n; i++)
		if (dup2(moved[i], i) < 0)
			return -1;
	syscall(SYS_close_range, start.n, ~0U, 0); // detach closes what an older kernel leaves
	return 0;
}

// become runs with all signals blocked. It shares lockrun's memory, so it may change nothing but errno.
static int become(void *unused) {
	static char *argv[] = {GUARD_NAME, NULL}, *envp[] = {start.marker, NULL};
	struct timespec patience = {0, PATIENCE_MS * 1000000L};
	struct pollfd end = {0, 0, 0};
	if (setpgid(0, 0) || place())
		_exit(127);
	lockrun_spread_self();
	prctl(PR_SET_NAME, GUARD_NAME); // no target for pkill lockrun
	syscall(SYS_ppoll, &end, 1, &patience, NULL, 0); // libc's poll would write to lockrun's memory
	execve("/proc/self/exe", argv, envp);
	execve((const char *)getauxval(AT_EXECFN), argv, envp); // if /proc is not mounted
	_exit(127);
}

int lockrun_spawn_guard(const char *marker, const int *fds, int n) {
	static _Alignas(64) char stack[32 << 10];
	if (n > MOST_FDS || strlen(marker) >= sizeof start.marker)
		return -E2BIG;
	strcpy(start.marker, marker);
	memcpy(start.fds, fds, n * sizeof *fds);
	start.n = n;
	sigset_t all, old;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old); // the guard keeps this mask, across exec too
	pid_t pid = clone(become, stack + sizeof stack, CLONE_VM | SIGCHLD, NULL);
	int err = errno;
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	return pid < 0 ? -err : pid;
}

// ---- After the exec.

static struct tree tree = {.lockrun_lives = 1};
static int64_t deadline = -1; // in milliseconds on the boot clock; negative: none

int64_t lockrun_now_ms(void) {
	struct timespec ts;
	if (clock_gettime(CLOCK_BOOTTIME, &ts))
		clock_gettime(CLOCK_MONOTONIC, &ts);
	return ts.tv_sec * INT64_C(1000) + ts.tv_nsec / 1000000;
}

// detach lets go of everything that the guard has inherited and does not need.
static void detach(int nfds) {
	prctl(PR_SET_NAME, GUARD_NAME);
	// The guard must be quick once it wakes. This fails without privileges, which is harmless.
	setpriority(PRIO_PROCESS, 0, -20);
	if (chdir("/")) // a working directory keeps its file system from being unmounted
		errno = 0;
	if (syscall(SYS_close_range, nfds, ~0U, 0))
		for (long fd = sysconf(_SC_OPEN_MAX) - 1; fd >= nfds; fd--)
			close(fd);
}

// listen_for waits up to ms for messages. It returns -1 if lockrun is gone.
static int listen_for(int64_t ms) {
	struct pollfd p = {0, POLLIN, 0};
	struct { int64_t kind, value; } m[64];
	if (poll(&p, 1, ms < 0 ? 0 : ms) <= 0)
		return 0;
	ssize_t n = read(0, m, sizeof m);
	for (int i = 0; i < n / (ssize_t)sizeof *m; i++) {
		switch (m[i].kind) {
		case MSG_DEADLINE:
			deadline = m[i].value;
			break;
		case MSG_STAND_DOWN:
			_exit(0);
		case MSG_COMMAND_ENDED:
			tree_look(&tree, 0); // the last chance to find members by their group
			tree.child_lives = 0;
			break;
		case MSG_COMMAND_STARTED:
			tree.child = m[i].value;
			tree.child_lives = 1;
		}
	}
	return n == 0 ? -1 : 0;
}

// give_terminal_back does that for a dead lockrun. The foreground may be the command's group, another group of the tree, or a
// group that no longer exists.
static void give_terminal_back(void) {
	int fg, tty = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
	if (tty >= 0 && !ioctl(tty, TIOCGPGRP, &fg) &&
	    (fg == tree.child || tree_has_group(fg) || (kill(-fg, 0) && errno == ESRCH)))
		ioctl(tty, TIOCSPGRP, &tree.own_pgrp);
	close(tty);
}

// kill_all kills until two scans in a row find nothing, or lockrun moves the deadline. It returns -1 if lockrun is gone. While
// a process survives, the guard stays, so the store still sees the holder as alive.
static int kill_all(void) {
	int64_t passed = deadline;
	tree_strike(&tree);
	if (!tree.lockrun_lives)
		give_terminal_back();
	for (int quiet = 0, ms = 1; quiet < 2; ms = ms < 500 ? ms * 2 : 1000) {
		quiet = tree_kill(&tree) ? 0 : quiet + 1;
		if (!tree.lockrun_lives) {
			give_terminal_back();
			poll(NULL, 0, quiet ? 1 : ms);
		} else if (listen_for(quiet ? 1 : ms) < 0) {
			return -1;
		} else if (deadline != passed) {
			return 0;
		}
	}
	deadline = -1;
	return 0;
}

// watch returns when lockrun is gone. It scans the tree often at first, and then less and less: `su - user -c job` makes a
// process that only its parent ties to the job.
static void watch(void) {
	for (int64_t pause = PATIENCE_MS, next = 0;;) {
		int64_t now = lockrun_now_ms();
		if (now >= next) {
			tree_look(&tree, 0);
			next = now + pause;
			pause = pause < 8000 ? 2 * pause : 15000;
		}
		// Read the pipe before acting on a deadline, because lockrun may have moved it in time.
		if (listen_for((deadline >= 0 && deadline < next ? deadline : next) - now) < 0)
			return;
		if (deadline >= 0 && lockrun_now_ms() >= deadline && kill_all() < 0)
			return;
	}
}

void lockrun_guard(const char *marker) {
	int nfds, owner = 0;
	if (sscanf(marker, "%d:%d:%d:%n", &tree.lockrun, &tree.own_pgrp, &nfds, &owner) != 3 || !owner)
		_exit(2);
	if (marker[owner])
		snprintf(tree.mark, sizeof tree.mark, "LOCKRUN_OWNER=%s", marker + owner);
	detach(nfds);
	watch();
	// The pipe ends shortly before lockrun has exited. If we stopped the group now, the kernel would send it HUP and CONT when it
	// becomes orphaned, and it would scatter during the scan.
	for (int i = 0; i < 200 && getppid() == tree.lockrun; i++)
		usleep(500);
	tree.lockrun_lives = 0;
	kill_all();
	_exit(0);
}
