package sqlite

import (
	"fmt"
	"strings"
	"time"
)

// These functions interpret the values that host_*.go obtains from the operating system.

// networkNamed returns the display name of a macOS or FreeBSD network file system type, or "" for
// any other type.
func networkNamed(fsType string) string {
	family, _, _ := strings.Cut(fsType, ".") // for example, fusefs.sshfs
	return map[string]string{
		"nfs": "NFS", "smbfs": "SMB", "afpfs": "AFP", "webdav": "WebDAV", "p9fs": "9p",
		"fusefs": "FUSE", "macfuse": "FUSE", "osxfuse": "FUSE",
	}[family]
}

// hasRoom reports whether the free blocks amount to at least 16 MiB. On FreeBSD, blocks is negative
// once root has used part of its reserve.
func hasRoom[Count, Size int32 | uint32 | int64 | uint64](blocks Count, size Size) bool {
	return float64(blocks)*float64(size) >= 16<<20
}

// bootOffset returns a time namespace's boot clock offset, given the contents of
// /proc/PID/timens_offsets.
func bootOffset(offsets string) (_ time.Duration, found bool) {
	for line := range strings.Lines(offsets) {
		var clock string
		var seconds, nanoseconds time.Duration
		_, err := fmt.Sscan(line, &clock, &seconds, &nanoseconds)

		if err == nil && (clock == "boottime" || clock == "7") { // Linux 5.6 prints the numeric clock ID
			return seconds*time.Second + nanoseconds, true
		}
	}
	return 0, false
}
