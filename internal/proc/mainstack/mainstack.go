// Package mainstack grows the main goroutine's stack once, before the store client libraries are
// initialised. Only package main imports it.
//
// Some of those libraries compile regular expressions during init, which recurses deeply. The Go
// runtime would otherwise double the stack several times, each time copying it and reading the
// metadata of every function on it, at a cost of about 20 page faults per start of lockrun.
package mainstack

import _ "github.com/lockrun/lockrun/internal/proc/guard" // initialise guard first, because its helper processes need no large stack

func init() { reserve(false) }

// reserve makes the runtime grow the stack, by declaring a large local array. `touch` is always
// false, so the array is never accessed, but it still counts towards the frame size.
//
//go:noinline
func reserve(touch bool) {
	if touch {
		var room [120 << 10]byte
		use(room[:])
	}
}

//go:noinline
func use(room []byte) { room[0]++ }
