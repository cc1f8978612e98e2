//go:build unix

package supervise

import (
	"bufio"
	"fmt"
	"iter"
	"os"
	"strconv"
	"strings"
)

// listeningSockets returns the inode numbers of the sockets that accept clients. It reads the
// kernel's tables for the network namespace of the process pid; see proc_net(5).
func listeningSockets(pid int) map[int]bool {
	const (
		state, inode         = 3, 9 // columns of the TCP and UDP tables
		unixFlags, unixInode = 3, 6

		tcpListen, unconnected, acceptsConnections = "0A", "07", "00010000"
	)

	sockets := map[int]bool{}
	add := func(field string) {
		n, _ := strconv.Atoi(field)
		sockets[n] = true
	}

	for _, table := range []string{"tcp", "tcp6"} {
		for row := range socketTable(pid, table, inode) {
			if row[state] != tcpListen { // listeners come first, and a busy host has a long list of connections
				break
			}
			add(row[inode])
		}
	}

	hasChosenPort := chosenPorts()
	for _, table := range []string{"udp", "udp6"} {
		for row := range socketTable(pid, table, inode) {
			if row[state] == unconnected && hasChosenPort(row[1]) {
				add(row[inode])
			}
		}
	}

	for row := range socketTable(pid, "unix", unixInode) {
		if row[unixFlags] == acceptsConnections {
			add(row[unixInode])
		}
	}
	return sockets
}

// chosenPorts returns a function that reports whether a local address, as in 0100007F:1FBD, has a
// port that the kernel would not have assigned. Only that distinguishes a UDP server from a client
// of DNS or statsd.
func chosenPorts() func(address string) bool {
	var first, last int64
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	_, err := fmt.Sscan(string(text), &first, &last)

	return func(address string) bool {
		_, hex, _ := strings.Cut(address, ":")
		port, _ := strconv.ParseInt(hex, 16, 32)
		return err == nil && (port < first || port > last)
	}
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
