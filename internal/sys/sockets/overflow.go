package sockets

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"os"
	"strconv"
	"strings"
)

// IsAmbiguous reports whether uid, a result of Owner, can stand for more than one user. The kernel
// reports the overflow ID for every user whom this process's user namespace does not map.
func IsAmbiguous(uid string) bool {
	overflow, _ := os.ReadFile("/proc/sys/kernel/overflowuid")
	if uid != cmp.Or(strings.TrimSpace(string(overflow)), "65534") {
		return false
	}

	uidMap, err := os.ReadFile("/proc/self/uid_map")
	hasNamespaces := !errors.Is(err, fs.ErrNotExist)
	return hasNamespaces && !mapsEveryUser(string(uidMap))
}

// mapsEveryUser reports whether the ranges in uidMap cover all IDs. Each range ends with its
// length, and ranges cannot overlap; see user_namespaces(7).
func mapsEveryUser(uidMap string) bool {
	var mapped uint64
	for fields := strings.Fields(uidMap); len(fields) >= 3; fields = fields[3:] {
		length, _ := strconv.ParseUint(fields[2], 10, 32)
		mapped += length
	}
	return mapped == math.MaxUint32
}
