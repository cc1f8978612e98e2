//go:build linux

// The start on one processor; onecpu_linux.go says why.
#define _GNU_SOURCE
#include <dirent.h>
#include <link.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "native.h"

// Defined by a program that wants to start so, and by no test binary.
extern const int lockrun_starts_on_one_cpu __attribute__((weak));

static cpu_set_t given, one;
static int confined, slack;

enum { LAZY_NS = 1000000 };

void lockrun_confine(void) {
	int cpu;
	if (!&lockrun_starts_on_one_cpu || sched_getaffinity(0, sizeof given, &given) || CPU_COUNT(&given) < 2)
		return;
	if ((cpu = sched_getcpu()) < 0 || access("/proc/self/task", X_OK)) // without it there is no way back
		return;
	CPU_ZERO(&one);
	CPU_SET(cpu, &one);
	confined = !sched_setaffinity(0, sizeof one, &one);

	// The runtime's monitor thread wakes every 20 us, which on one processor slows the others. Threads inherit this slack and keep
	// it; a millisecond is precise enough for them.
	slack = prctl(PR_GET_TIMERSLACK);
	if (confined)
		prctl(PR_SET_TIMERSLACK, LAZY_NS);
}

// spread_one unpins a thread, unless somebody else has changed its affinity. It returns whether it did.
static int spread_one(pid_t tid) {
	cpu_set_t now;
	if (sched_getaffinity(tid, sizeof now, &now) || !CPU_EQUAL(&now, &one))
		return 0;
	return !sched_setaffinity(tid, sizeof given, &given);
}

void lockrun_spread_self(void) {
	if (!confined)
		return;
	spread_one(0);
	prctl(PR_SET_TIMERSLACK, slack);
}

// forget_code drops an object's read-only pages. They stay in the page cache.
static int forget_code(struct dl_phdr_info *o, size_t size, void *data) {
	uintptr_t page = sysconf(_SC_PAGESIZE);
	for (int i = 0; i < o->dlpi_phnum; i++) {
		const ElfW(Phdr) *p = &o->dlpi_phdr[i];
		uintptr_t from = (o->dlpi_addr + p->p_vaddr) & -page, to = (o->dlpi_addr + p->p_vaddr + p->p_memsz) & -page;
		if (p->p_type == PT_LOAD && !(p->p_flags & PF_W) && to > from)
			madvise((void *)from, to - from, MADV_DONTNEED);
	}
	return 1; // the program itself comes first
}

void lockrun_spread(void) {
	// Repeat, because a pinned thread may have started another meanwhile. The limit is for a cpuset that has shrunk to one.
	for (int found = confined, pass = 0; found && pass < 8; pass++) {
		found = 0;
		DIR *d = opendir("/proc/self/task");
		for (struct dirent *e; d && (e = readdir(d));)
			if (e->d_name[0] != '.')
				found |= spread_one(atoi(e->d_name));
		if (d)
			closedir(d);
	}
	if (confined)
		dl_iterate_phdr(forget_code, NULL);
}
