package process

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Executable returns a path with which the current binary can be re-executed.
func Executable() (string, error) {
	const link = "/proc/self/exe" // works even if an upgrade has replaced the file
	if _, err := os.Stat(link); err == nil {
		return link, nil
	}

	const atExecFn = 31 // the path that this process was started with
	vector, _ := unix.Auxv()
	for _, entry := range vector {
		if entry[0] == atExecFn {
			return unix.BytePtrToString(*(**byte)(unsafe.Pointer(&entry[1]))), nil
		}
	}
	return os.Executable()
}
