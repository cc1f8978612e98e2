//go:build darwin || freebsd

package sqlite

import "golang.org/x/sys/unix"

func network(dir string) string {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return ""
	}
	return networkNamed(unix.ByteSliceToString(st.Fstypename[:]))
}
