package cmdline

import (
	"os"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// memory holds the arguments that the kernel shows in /proc/PID/cmdline, and masked holds what
// Overwrite has put there.
var (
	memory [][]byte
	masked []string
)

// Overwrite makes ps show mask(arg) for each argument of this process, and then lets erase edit
// those arguments in place. [Original] can undo mask, but not necessarily erase, which therefore
// needs no memory file. Both functions must preserve the lengths.
//
// os.Args keeps its values, but a string that was taken from it earlier may change, so call
// Overwrite first in main.
func Overwrite(mask func(arg string) string, erase func(args []string)) {
	for i, visible := range os.Args {
		os.Args[i] = strings.Clone(visible)
		memory = append(memory, unsafe.Slice(unsafe.StringData(visible), len(visible)))
		masked = append(masked, mask(os.Args[i]))
	}

	if !slices.Equal(masked, os.Args) {
		keepOriginal()
	}
	erase(masked)
	show(masked)
}

// Hide makes ps show edit(args) until reveal is called, where args are the visible arguments without
// the program's name. edit must preserve their number and lengths. Hide does nothing unless
// [Overwrite] has been called. Any goroutine may call reveal, even repeatedly.
func Hide(edit func(args []string) []string) (reveal func()) {
	if len(masked) == 0 {
		return func() {}
	}

	show(slices.Concat(masked[:1], edit(masked[1:])))
	return sync.OnceFunc(func() { show(masked) })
}

func show(args []string) {
	for i, arg := range args {
		copy(memory[i], arg)
	}
}

// keepOriginal saves the command line for Original. If that fails, Original returns the visible
// arguments, which is better than showing a secret.
//
// Hide must not call it, because a system call filter may kill a process that creates a memory file.
func keepOriginal() {
	if fd, err := unix.MemfdCreate(originalName, unix.MFD_CLOEXEC); err == nil {
		_, _ = unix.Write(fd, []byte(strings.Join(os.Args, "\x00")+"\x00"))
	}
}
