// Package sockets reads the kernel's socket tables on Linux; see proc_net(5).
package sockets

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"iter"
	"net/netip"
	"os"
	"strings"
)

// Owner returns the ID of the user who opened the TCP socket with the given local and remote
// addresses. It finds only the sockets of this network namespace, and only on Linux.
func Owner(local, remote netip.AddrPort) (uid string, found bool) {
	// The kernel can skip a row if other sockets close while the table is being read.
	for range 3 {
		if local.Addr().Unmap().Is4() {
			uid = ownerIn("/proc/net/tcp", tableAddress(local, 4), tableAddress(remote, 4))
		}
		if uid == "" { // an IPv6 socket can also connect to an IPv4 address
			uid = ownerIn("/proc/net/tcp6", tableAddress(local, 16), tableAddress(remote, 16))
		}
		if uid != "" {
			return uid, true
		}
	}
	return "", false
}

// ownerIn returns the owner of a socket in one of the kernel's tables, or "".
func ownerIn(table, local, remote string) string {
	for row := range rows(table, inode) {
		// A socket that its process has closed has no inode, and may appear to belong to root.
		if row[localAddress] == local && row[remoteAddress] == remote && row[inode] != "0" {
			return row[user]
		}
	}
	return ""
}

// The columns of the TCP and UDP tables.
const localAddress, remoteAddress, state, user, inode = 1, 2, 3, 7, 9

// rows yields the rows of a table that extend to lastColumn, without the heading.
func rows(table string, lastColumn int) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		f, err := os.Open(table)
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

// tableAddress formats the last size bytes of a's IP address, and its port, as the kernel does.
func tableAddress(a netip.AddrPort, size int) (text string) {
	ip := a.Addr().As16()
	for i := len(ip) - size; i < len(ip); i += 4 {
		text += fmt.Sprintf("%08X", binary.NativeEndian.Uint32(ip[i:]))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}
