package sqlite

import (
	"fmt"
	"strings"
	"time"
)

// These functions judge what the systems report. The files host_*.go ask them.

// networkNamed returns the name of a network file system of macOS or FreeBSD, or "" for any other type.
func networkNamed(fsType string) string {
	family, _, _ := strings.Cut(fsType, ".") // like fusefs.sshfs
	return map[string]string{
		"nfs": "NFS", "smbfs": "SMB", "afpfs": "AFP", "webdav": "WebDAV", "p9fs": "9p",
		"fusefs": "FUSE", "macfuse": "FUSE", "osxfuse": "FUSE",
	}[family]
}

// hasRoom judges the free blocks of a disk. FreeBSD counts below zero once root has used a part of its reserve.
func hasRoom[Count, Size int32 | uint32 | int64 | uint64](blocks Count, size Size) bool {
	return float64(blocks)*float64(size) >= 16<<20
}

// bootOffset reads /proc/PID/timens_offsets: how far a time namespace has moved the boot clock.
func bootOffset(offsets string) (_ time.Duration, found bool) {
	for line := range strings.Lines(offsets) {
		var clock string
		var seconds, nanoseconds time.Duration
		_, err := fmt.Sscan(line, &clock, &seconds, &nanoseconds)

		if err == nil && (clock == "boottime" || clock == "7") { // Linux 5.6 prints its number
			return seconds*time.Second + nanoseconds, true
		}
	}
	return 0, false
}
