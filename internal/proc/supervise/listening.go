//go:build unix

package supervise

import (
	"bufio"
	"fmt"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
)

// listens reports whether any of the sockets, given by inode number, accepts clients. It reads the
// kernel's tables for the network namespace of the process pid; see proc_net(5).
func listens(pid int, sockets []int) bool {
	const (
		state, inode         = 3, 9 // columns of the TCP and UDP tables
		unixFlags, unixInode = 3, 6

		tcpListen, unconnected, acceptsConnections = "0A", "07", "00010000"
	)
	isOurs := func(field string) bool {
		n, _ := strconv.Atoi(field)
		return slices.Contains(sockets, n)
	}

	for _, table := range []string{"tcp", "tcp6"} {
		for row := range socketTable(pid, table, inode) {
			if row[state] != tcpListen { // listeners come first, and a busy host has a long list of connections
				break
			}
			if isOurs(row[inode]) {
				return true
			}
		}
	}

	for _, table := range []string{"udp", "udp6"} {
		for row := range socketTable(pid, table, inode) {
			if row[state] == unconnected && isOurs(row[inode]) && hasChosenPort(row[1]) {
				return true
			}
		}
	}

	for row := range socketTable(pid, "unix", unixInode) {
		if row[unixFlags] == acceptsConnections && isOurs(row[unixInode]) {
			return true
		}
	}
	return false
}

// hasChosenPort reports whether a local address, as in 0100007F:1FBD, has a port that the kernel
// would not have assigned. Only that distinguishes a UDP server from a client of DNS or statsd.
func hasChosenPort(address string) bool {
	_, hex, _ := strings.Cut(address, ":")
	port, _ := strconv.ParseInt(hex, 16, 32)

	var first, last int64
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	_, err := fmt.Sscan(string(text), &first, &last)
	return err == nil && (port < first || port > last)
}

// socketTable yields the rows of /proc/PID/net/NAME that extend to lastColumn, without the heading.
func socketTable(pid int, name string, lastColumn int) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		f, err := os.Open(fmt.Sprintf("/proc/%d/net/%s", pid, name))
		if err != nil {
			return
		}
		defer f.Close()

		lines := bufio.NewScanner(f)
		for lines.Scan(); lines.Scan(); {
			if row := strings.Fields(lines.Text()); len(row) > lastColumn && !yield(row) {
				return
			}
		}
	}
}
