// Package sockets identifies the local user behind a TCP connection.
package sockets

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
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

// OverflowUID returns the ID that Owner reports for every user whom this process's user namespace
// does not map.
func OverflowUID() string {
	text, _ := os.ReadFile("/proc/sys/kernel/overflowuid")
	return cmp.Or(strings.TrimSpace(string(text)), "65534")
}

// ownerIn returns the owner of a socket in one of the kernel's tables, or "".
func ownerIn(table, local, remote string) string {
	const uidColumn, inodeColumn = 7, 9

	file, err := os.Open(table)
	if err != nil {
		return ""
	}
	defer file.Close()

	addresses := ": " + local + " " + remote + " "
	for rows := bufio.NewScanner(file); rows.Scan(); {
		if !strings.Contains(rows.Text(), addresses) {
			continue
		}

		// A socket that its process has closed has no inode, and may appear to belong to root.
		if row := strings.Fields(rows.Text()); len(row) > inodeColumn && row[inodeColumn] != "0" {
			return row[uidColumn]
		}
	}
	return ""
}

// tableAddress formats the last size bytes of a's IP address, and its port, as the kernel does.
func tableAddress(a netip.AddrPort, size int) (text string) {
	ip := a.Addr().As16()
	for i := len(ip) - size; i < len(ip); i += 4 {
		text += fmt.Sprintf("%08X", binary.NativeEndian.Uint32(ip[i:]))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}
