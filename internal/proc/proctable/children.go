//go:build unix

package proctable

import (
	"slices"
	"strconv"
	"syscall"
)

// childrenFile is the file in /proc/PID/task/TID that lists a thread's children. It is missing on
// kernels without CONFIG_PROC_CHILDREN.
var childrenFile = "children"

// SeesAll reports whether /proc provides complete information: no process is hidden, and each
// process has a list of its children.
func SeesAll() bool {
	if !Available() || HidesFromUs() {
		return false
	}

	self := syscall.Getpid()
	_, err := readFile(pathOf(self, "task/"+strconv.Itoa(self)+"/"+childrenFile), nil)
	return err == nil
}

// Children returns the PIDs of a process's children, including zombies.
func Children(pid int) []int {
	children, ok := listedChildren(pid)
	if ok {
		return children
	}

	for _, p := range all(nil) {
		if p.Parent == pid {
			children = append(children, p.PID)
		}
	}
	return children
}

// ExactChildren returns the children of pid from /proc/PID/task/*/children. exact is true if the
// list is certain to be complete.
//
// The kernel can skip a child if an already listed child is reaped during the read, because the
// later entries shift down. ExactChildren detects this by checking that every listed child still
// exists. New and reparented children cause no such shift, because they are appended to the list.
func ExactChildren(pid int) (children []int, exact bool) {
	children, exact = listedChildren(pid)

	for _, child := range children {
		if syscall.Kill(child, 0) == syscall.ESRCH {
			return children, false
		}
	}
	return children, exact
}

func listedChildren(pid int) (children []int, ok bool) {
	for _, thread := range readDir(pathOf(pid, "task")) {
		list, err := readFile(pathOf(pid, "task/"+thread+"/"+childrenFile), nil)
		if err != nil {
			return nil, false
		}

		for len(list) > 0 {
			var child []byte
			child, list = cut(list, ' ')
			children = append(children, number(child))
		}
	}
	return slices.DeleteFunc(children, isThread), true // gVisor lists each thread of a child
}
