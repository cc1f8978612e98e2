package sockets

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Listening returns the inode numbers of the sockets that accept clients. It reads the
// kernel's tables for the network namespace of the process pid.
func Listening(pid int) map[int]bool {
	const (
		unixFlags, unixInode = 3, 6 // columns of the table of Unix sockets

		tcpListen, unconnected, acceptsConnections = "0A", "07", "00010000"
	)

	dir, sockets := fmt.Sprintf("/proc/%d/net/", pid), map[int]bool{}
	add := func(field string) {
		n, _ := strconv.Atoi(field)
		sockets[n] = true
	}

	for _, table := range []string{"tcp", "tcp6"} {
		for row := range rows(dir+table, inode) {
			if row[state] != tcpListen { // listeners come first, and a busy host has a long list of connections
				break
			}
			add(row[inode])
		}
	}

	hasChosenPort := chosenPorts()
	for _, table := range []string{"udp", "udp6"} {
		for row := range rows(dir+table, inode) {
			if row[state] == unconnected && hasChosenPort(row[localAddress]) {
				add(row[inode])
			}
		}
	}

	for row := range rows(dir+"unix", unixInode) {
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
