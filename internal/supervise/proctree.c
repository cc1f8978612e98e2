//go:build linux

// The job's processes, as /proc shows them. Membership is by process group, by parent, and by the owner's mark in the
// environment, which finds those whose parents have died and who left the group.
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "native.h"

struct proc {
	int pid, ppid, pgrp, member, guard;
	unsigned long long start;
};

struct list {
	struct proc *p;
	int n, room;
};

static struct list members, all;

static ssize_t slurp(const char *path, char *buf, size_t size) {
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = 0, have = 0;
	while (fd >= 0 && (n = read(fd, buf + have, size - 1 - have)) > 0)
		have += n;
	if (fd >= 0)
		close(fd);
	buf[have] = 0;
	return have;
}

// is_guard recognises the guard of a lockrun inside the job. We spare it, because only it can find the processes with the
// inner owner's mark. The name is not enough, since any process can take it.
static int is_guard(int pid, const char *stat) {
	char path[40], ours[1024], its[1024];
	snprintf(path, sizeof path, "/proc/%d/exe", pid);
	if (!strstr(stat, " (" GUARD_NAME ") "))
		return 0;
	ssize_t n = readlink("/proc/self/exe", ours, sizeof ours);
	return n > 0 && n == readlink(path, its, sizeof its) && !memcmp(ours, its, n);
}

// look reads one process. It returns 0 if the process is gone or a zombie.
static int look(int pid, struct proc *p) {
	char path[40], buf[1024], state;
	int threads;
	snprintf(path, sizeof path, "/proc/%d/stat", pid);
	slurp(path, buf, sizeof buf);
	char *s = strrchr(buf, ')'); // the name may hold anything
	if (!s || sscanf(s + 1, " %c %d %d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %d %*d %llu", &state,
			 &p->ppid, &p->pgrp, &threads, &p->start) != 5)
		return 0;
	p->pid = pid;
	p->guard = is_guard(pid, buf);
	// The state is that of the main thread, which may be a zombie while other threads run.
	return (state != 'Z' || threads > 1) && state != 'X';
}

static int is_member(int pid, unsigned long long start) {
	for (int i = 0; i < members.n; i++)
		if (members.p[i].pid == pid && (!start || members.p[i].start == start))
			return 1;
	return 0;
}

// carries_mark reads the environment. That can hang if the process's memory is locked, so never do it before the first kill.
static int carries_mark(struct tree *t, int pid) {
	static char buf[4 << 20]; // twice what the kernel allows; what is not used costs nothing
	char path[40];
	snprintf(path, sizeof path, "/proc/%d/environ", pid);
	size_t n = *t->mark ? slurp(path, buf + 1, sizeof buf - 1) : 0, len = strlen(t->mark);
	for (char *s = buf; n && (s = memmem(s, buf + 1 + n - s, t->mark, len)); s++)
		if (!s[-1] && !s[len])
			return 1;
	return 0;
}

static int room_for_one(struct list *l) {
	if (l->n == l->room) {
		struct proc *p = realloc(l->p, (2 * l->room + 64) * sizeof *p);
		if (!p)
			return 0;
		l->p = p;
		l->room = 2 * l->room + 64;
	}
	return 1;
}

// read_all lists all processes except the guard and lockrun. It ignores a /proc of another PID namespace.
static void read_all(struct tree *t) {
	char self[16] = "";
	DIR *d = readlink("/proc/self", self, sizeof self - 1) > 0 && atoi(self) == getpid() ? opendir("/proc") : NULL;
	all.n = 0;
	for (struct dirent *e; d && (e = readdir(d)) && room_for_one(&all);) {
		int pid = atoi(e->d_name);
		if (pid > 1 && pid != t->lockrun && pid != getpid() && look(pid, &all.p[all.n]))
			all.n++;
	}
	if (d)
		closedir(d);
}

void tree_look(struct tree *t, int deep) {
	read_all(t);
	for (int i = 0; i < all.n; i++) {
		struct proc *p = &all.p[i];
		// Processes in lockrun's own group were started by lockrun, or before it; they are not part of the job.
		p->member = is_member(p->pid, p->start) || (t->child_lives && (p->pid == t->child || p->pgrp == t->child)) ||
			    (t->lockrun_lives && p->ppid == t->lockrun && p->pgrp != t->own_pgrp) ||
			    (deep && carries_mark(t, p->pid));
	}
	members.n = 0;
	for (int grew = 1; grew;) {
		grew = 0;
		for (int i = 0; i < all.n; i++)
			if ((all.p[i].member == 1 || (!all.p[i].member && is_member(all.p[i].ppid, 0))) && room_for_one(&members)) {
				all.p[i].member = 2;
				members.p[members.n++] = all.p[i];
				grew = 1;
			}
	}
}

// signal_members checks first that each pid has not been reused.
static void signal_members(int sig) {
	struct proc now;
	for (int i = 0; i < members.n; i++)
		if (look(members.p[i].pid, &now) && now.start == members.p[i].start && !now.guard)
			kill(now.pid, sig);
}

void tree_strike(struct tree *t) {
	// Stop before killing: a dead parent no longer leads to its children, and a stopped tree cannot grow during the scan. Start
	// with the members from the last scan, because on a busy host a new one takes longer than the lease has left.
	if (t->child_lives)
		kill(-t->child, SIGSTOP);
	signal_members(SIGSTOP);
	tree_look(t, 0);
	if (t->child_lives) {
		kill(-t->child, SIGKILL);
		setpriority(PRIO_PGRP, t->child, -20); // exiting needs processor time too
	}
	signal_members(SIGKILL);
}

int tree_kill(struct tree *t) {
	tree_look(t, 1);
	signal_members(SIGKILL);
	return members.n;
}

int tree_has_group(int pgrp) {
	for (int i = 0; i < members.n; i++)
		if (members.p[i].pgrp == pgrp)
			return 1;
	return 0;
}
