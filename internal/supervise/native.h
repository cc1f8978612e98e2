// What the C part of this package offers to its Go part, on Linux with cgo.
#ifndef LOCKRUN_SUPERVISE_NATIVE_H
#define LOCKRUN_SUPERVISE_NATIVE_H

#include <stdint.h>

// The guard's messages and name; see guard.go.
enum { MSG_DEADLINE = 1, MSG_STAND_DOWN = 2, MSG_COMMAND_STARTED = 3, MSG_COMMAND_ENDED = 4 };
#define GUARD_NAME "job-guard"
#define GUARD_MARKER "LOCKRUN_GUARD="

// lockrun_ignored is the set of signals that were ignored when the program was executed; bit n-1 is signal n.
uint64_t lockrun_ignored(void);

// lockrun_closed is the set of descriptors from 0 to 2 that were not open then; bit n is descriptor n.
int lockrun_closed(void);

// lockrun_confine confines the program to one processor if it wants to start so, lockrun_spread undoes that for all of its
// threads, and lockrun_spread_self for a process that was just made. See onecpu_linux.go.
void lockrun_confine(void);
void lockrun_spread(void);
void lockrun_spread_self(void);

// lockrun_spawn executes a program as a new process in a process group of its own, as if the Go runtime had never been
// there. blob holds path, argc arguments and envc variables, each ended by NUL. tty is the descriptor of the terminal
// whose foreground the group gets, or -1. guard is the pipe to the guard, or 0. out and err_out become its descriptors 1
// and 2. Nothing is executed from the deadline on. It returns the pid, or the negative errno; *executing reports whether it was
// the execution that failed.
int lockrun_spawn(char *blob, int argc, int envc, int tty, int guard, int out, int err_out, int64_t deadline, int *executing);

// lockrun_now_ms is the time on the boot clock, in milliseconds.
int64_t lockrun_now_ms(void);

// lockrun_spawn_guard executes this program again as a guard. marker is its whole environment, and descriptor i of the
// guard is fds[i]; it gets no other. It returns the pid or the negative errno.
int lockrun_spawn_guard(const char *marker, const int *fds, int n);

// lockrun_guard is the guard's main function.
void lockrun_guard(const char *marker) __attribute__((noreturn));

// lockrun_catch makes the signal write its number, as one byte, to the descriptor given to lockrun_catch_to.
int lockrun_catch(int sig);
void lockrun_catch_to(int fd);

// lockrun_ignore and lockrun_default set the two dispositions that need no code.
int lockrun_ignore(int sig);
int lockrun_default(int sig);

// lockrun_tcsetpgrp works from the background too. It returns 0 or the negative errno.
int lockrun_tcsetpgrp(int tty, int pgrp);

// The tree of the job as its guard knows it, see proctree.c.
struct tree {
	int lockrun, own_pgrp; // lockrun's process and group
	int lockrun_lives;     // orphans of the tree are its children
	int child;             // the command, and its group; 0 until it is started
	int child_lives;       // its pid cannot have been reused yet
	char mark[160];        // LOCKRUN_OWNER=..., as in the environment of the job; "" without
};

// tree_look finds the members. Those from the last scan stay members, even if their parents have died.
void tree_look(struct tree *t, int deep);

// tree_strike kills what it can find without reading environments, which might hang.
void tree_strike(struct tree *t);

// tree_kill kills what is left and returns how many there were; zombies do not count.
int tree_kill(struct tree *t);

// tree_has_group reports whether a member was in this process group at the last scan.
int tree_has_group(int pgrp);

#endif
