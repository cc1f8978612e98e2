//go:build unix

package proctable

import (
	"strconv"
	"syscall"
)

// Ignores reports whether the process ignores sig. known is false if /proc does not say.
func (p Process) Ignores(sig syscall.Signal) (ignores, known bool) {
	mask, err := strconv.ParseUint(p.statusField("SigIgn:"), 16, 64)
	return err == nil && mask&(1<<(sig-1)) != 0, err == nil
}

// Exiting reports whether the process has exited, or has already released its memory. From then on,
// /proc shows its descriptors only to root.
func (p Process) Exiting() bool { return !p.Hidden && p.statusField("VmSize:") == "" }

// statusField returns the value of a line of /proc/PID/status, or "".
func (p Process) statusField(name string) string {
	var buf [2048]byte
	status, _ := readFile(pathOf(p.PID, "status"), buf[:0])

	for len(status) > 0 {
		var line []byte
		line, status = cut(status, '\n')
		if field, value := cut(line, '\t'); string(field) == name {
			return string(value)
		}
	}
	return ""
}

// Sockets returns the inode numbers of the process's open sockets. known is false if its
// descriptors cannot be listed, for example because it belongs to another user.
func (p Process) Sockets() (inodes []int, known bool) {
	const prefix = "socket:["

	// Reading any of a process's links needs the same permission, and it may have no descriptors.
	if readLink(pathOf(p.PID, "root")) == "" {
		return nil, false
	}

	for _, fd := range readDir(pathOf(p.PID, "fd")) {
		target := readLink(pathOf(p.PID, "fd/"+fd))
		if len(target) > len(prefix) && target[:len(prefix)] == prefix {
			inodes = append(inodes, number([]byte(target[len(prefix):len(target)-1])))
		}
	}
	return inodes, true
}

// File returns the name of the file that the process has open as fd, such as "pipe:[4711]", or "".
func (p Process) File(fd int) string { return readLink(pathOf(p.PID, "fd/"+strconv.Itoa(fd))) }

// Arguments returns the process's command line.
func (p Process) Arguments() (args []string) {
	line, _ := readFile(pathOf(p.PID, "cmdline"), nil)

	for len(line) > 0 {
		var arg []byte
		arg, line = cut(line, 0)
		args = append(args, string(arg))
	}
	return args
}
