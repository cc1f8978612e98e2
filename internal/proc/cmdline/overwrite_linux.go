package cmdline

import (
	"os"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Overwrite makes ps show mask(arg) for each argument of this process. mask must preserve the
// length. os.Args keeps its values, but a string that was taken from it earlier may change, so call
// Overwrite first in main.
func Overwrite(mask func(arg string) string) {
	isSecret := func(arg string) bool { return mask(arg) != arg }
	if !slices.ContainsFunc(os.Args, isSecret) {
		return
	}

	// If this fails, Original returns the masked arguments, which is better than showing a secret.
	if fd, err := unix.MemfdCreate(originalName, unix.MFD_CLOEXEC); err == nil {
		_, _ = unix.Write(fd, []byte(strings.Join(os.Args, "\x00")+"\x00"))
	}

	// The strings of os.Args point into the memory that the kernel shows in /proc/PID/cmdline.
	for i, visible := range os.Args {
		os.Args[i] = strings.Clone(visible)
		copy(unsafe.Slice(unsafe.StringData(visible), len(visible)), mask(os.Args[i]))
	}
}
