//go:build linux

// The state that lockrun's parent left to it, recorded before the Go runtime replaces most of it: its handlers cover up
// which signals were ignored (all but HUP and INT), and package os raises the soft limit on descriptors.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "native.h"

extern char **environ;

static struct {
	uint64_t ignored;
	sigset_t mask;
	struct rlimit nofile;
	int has_nofile;
	int closed; // bit n: descriptor n, of 0 to 2, was not open
} origin;

// disposition bypasses libc, which hides the signals that it reserves for itself. GNU make leaves those ignored. The handler
// is the first field of the kernel's structure.
static int disposition(int sig, void (*set)(int), void (**get)(int)) {
	void (*sa[16])(int) = {set}, (*old[16])(int);
	int err = syscall(SYS_rt_sigaction, sig, get ? NULL : sa, old, 8);
	if (get)
		*get = old[0];
	return err;
}

// A constructor runs before the Go runtime. The guard never returns from here, so it needs far less memory than a Go process.
// Its environment is just the marker, which cannot happen by accident.
__attribute__((constructor)) static void record_origin(void) {
	if (environ && environ[0] && !environ[1] && !strncmp(environ[0], GUARD_MARKER, sizeof GUARD_MARKER - 1))
		lockrun_guard(environ[0] + sizeof GUARD_MARKER - 1);

	lockrun_confine();
	for (int sig = 1; sig <= 64; sig++) {
		void (*handler)(int);
		if (!disposition(sig, SIG_DFL, &handler) && handler == SIG_IGN)
			origin.ignored |= UINT64_C(1) << (sig - 1);
	}
	pthread_sigmask(SIG_SETMASK, NULL, &origin.mask);
	origin.has_nofile = !getrlimit(RLIMIT_NOFILE, &origin.nofile);
	for (int fd = 0; fd < 3; fd++)
		if (fcntl(fd, F_GETFD) < 0)
			origin.closed |= 1 << fd; // Go will open /dev/null there
}

uint64_t lockrun_ignored(void) { return origin.ignored; }

int lockrun_closed(void) { return origin.closed; }

// restore_origin runs between vfork and exec, with every signal blocked: it may call only what a signal handler may.
static void restore_origin(void) {
	for (int sig = 1; sig <= 64; sig++)
		disposition(sig, origin.ignored >> (sig - 1) & 1 ? SIG_IGN : SIG_DFL, NULL);
	if (origin.has_nofile)
		setrlimit(RLIMIT_NOFILE, &origin.nofile);
	for (int fd = 0; fd < 3; fd++)
		if (origin.closed >> fd & 1)
			close(fd);
	sigprocmask(SIG_SETMASK, &origin.mask, NULL);
}

// pointers lays out n strings that follow one another as a null-terminated vector, and returns what follows them.
static char *pointers(char **vec, char *s, int n) {
	for (int i = 0; i < n; i++) {
		vec[i] = s;
		s += strlen(s) + 1;
	}
	vec[n] = NULL;
	return s;
}

// The child shares our memory until it executes (vfork), so it must not return, and leaves its errno in ours.
static pid_t spawn_child(char *path, char **argv, char **envp, int tty, int guard, int out, int err_out, int64_t deadline, int *executing,
			 volatile int *err) {
	pid_t parent = getpid();
	pid_t pid = vfork();
	if (pid)
		return pid;
	if (setpgid(0, 0) < 0)
		goto fail;
	// This orphans the command's children, but the guard knows them from its last scan. If a seccomp filter forbids prctl, the
	// guard alone kills the command.
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent)
		_exit(127); // lockrun died before the line above, so that nobody would send the signal
	if (tty >= 0) {
		pid_t self = getpid();
		ioctl(tty, TIOCSPGRP, &self); // TTOU is still blocked
	}
	// A dead guard must not kill the command: ignoring PIPE discards the signal that the write has left pending.
	int64_t started[2] = {MSG_COMMAND_STARTED, getpid()};
	if (guard > 0 && write(guard, started, sizeof started) < 0)
		disposition(SIGPIPE, SIG_IGN, NULL);
	lockrun_spread_self();
	restore_origin();
	if ((out != 1 && dup2(out, 1) < 0) || (err_out != 2 && dup2(err_out, 2) < 0))
		goto fail;
	// lockrun may have been frozen since it checked the deadline.
	if (lockrun_now_ms() >= deadline) {
		errno = ETIME;
		goto fail;
	}
	*executing = 1;
	execve(path, argv, envp);
fail:
	*err = errno;
	_exit(127);
}

int lockrun_spawn(char *blob, int argc, int envc, int tty, int guard, int out, int err_out, int64_t deadline, int *executing) {
	volatile int err = 0;
	char **vec = malloc((argc + envc + 2) * sizeof *vec); // may be megabytes, more than a thread's stack has to be
	if (!vec)
		return -ENOMEM;
	char *env = pointers(vec, blob + strlen(blob) + 1, argc);
	pointers(vec + argc + 1, env, envc);

	sigset_t all, old;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	pid_t pid = spawn_child(blob, vec, vec + argc + 1, tty, guard, out, err_out, deadline, executing, &err);
	if (pid < 0)
		err = errno;
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	free(vec);
	if (pid > 0 && err)
		while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
			;
	return err ? -err : pid;
}
