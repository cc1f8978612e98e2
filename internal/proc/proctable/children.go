//go:build unix

package proctable

import (
	"slices"
	"strconv"
	"syscall"
)

// childrenFile lists the children of a thread. Kernels without CONFIG_PROC_CHILDREN lack it.
var childrenFile = "children"

// SeesAll reports whether /proc shows every process, and lists the children of each.
func SeesAll() bool {
	if !Available() || HidesFromUs() {
		return false
	}

	self := syscall.Getpid()
	_, err := readFile(pathOf(self, "task/"+strconv.Itoa(self)+"/"+childrenFile), nil)
	return err == nil
}

// Children returns the pids of a process's children, including the dead.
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

// ExactChildren is Children from the kernel's list, and reports whether that is sure to have left out none.
//
// The kernel appends each new or adopted child to the list, so a reader meets all that are there when it reaches the end. But if
// a child is reaped just after it was read, the kernel finds its place again by counting, and skips another. So the list is
// exact if all in it still exist afterwards.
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
