//go:build linux && cgo

package supervise

// #include "native.h"
import "C"

// Spread lets all threads use all processors again. Call it before the program runs for more than a moment, and before it
// starts a process other than through Start. Any goroutine may call it, any number of times.
//
// A program that defines the C variable lockrun_starts_on_one_cpu is pinned to one processor before the Go runtime starts.
// Otherwise each of the runtime's threads wakes an idle processor, and those interrupts are expensive in a virtual machine: a
// run took 5.3 ms there, and 4.2 ms when pinned. It must not stay pinned, because a busy processor could delay a heartbeat.
//
// Spread also drops the code pages that the start has used, which keeps lockrun small while the job runs.
func Spread() { C.lockrun_spread() }
