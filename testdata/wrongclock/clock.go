package main

// Tests add this file to lockrun with overlay.json, to simulate a host whose wall clock is off by
// $WRONG_CLOCK.
//
// libfaketime has no effect on Go programs, and time namespaces do not cover the wall clock, so
// this file replaces the vDSO function that the Go runtime calls to read a clock. It works only on
// Linux.

/*
#include <time.h>

long wrong_seconds;

int wrong_gettime(clockid_t clock, struct timespec *t) {
	int err = clock_gettime(clock, t);
	if (clock == CLOCK_REALTIME)
		t->tv_sec += wrong_seconds;
	return err;
}
*/
import "C"

import (
	"os"
	"time"
	"unsafe"
)

//go:linkname gettime runtime.vdsoClockgettimeSym
var gettime uintptr

func init() {
	off, _ := time.ParseDuration(os.Getenv("WRONG_CLOCK"))
	if off == 0 {
		return
	}
	right := time.Now().Round(0)
	C.wrong_seconds, gettime = C.long(off/time.Second), uintptr(unsafe.Pointer(C.wrong_gettime))
	if time.Since(right).Abs() < off.Abs()/2 {
		panic("WRONG_CLOCK has no effect with this version of Go")
	}
}
