package sqlite

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/sys/home"
)

// adviceForReader returns the remedy for a user who may not read the store. The remedy never grants
// write access, and never takes the directory away from a group that has it.
func (s *Store) adviceForReader() string {
	dir := filepath.Dir(s.file())

	// A recursive command is safe only in a directory that belongs to lockrun.
	var st unix.Stat_t
	if dir != home.RootDir || unix.Stat(dir, &st) != nil || st.Mode&0o020 != 0 {
		return "give this user read permission on the file, its -wal and -shm files and its directory"
	}

	self, group := currentUser()
	if st.Gid != 0 {
		group = groupName(int(st.Gid))
		if !isMember(int(st.Gid)) && st.Mode&0o050 == 0o050 {
			return "to let this user read the store from its next login, run as root: usermod -aG " + group + " " + self
		}
	}

	command := "chgrp -R " + group + " " + dir + "/"
	if st.Gid != 0 || st.Mode&0o2050 != 0o2050 {
		command += " && chmod -R g=rX " + dir + "/ && chmod g+s " + dir
	}
	return "to let the group " + group + " read the store, run as root: " + command
}

// currentUser returns the names of this user and of its private group, or placeholders. A primary
// group with another name, such as users or nogroup, may include everyone.
func currentUser() (name, group string) {
	account, err := user.LookupId(strconv.Itoa(os.Geteuid()))
	switch {
	case err != nil:
		return "USER", "GROUP"
	case groupName(os.Getegid()) != account.Username:
		return account.Username, "GROUP"
	}
	return account.Username, account.Username
}

func groupName(gid int) string {
	if group, err := user.LookupGroupId(strconv.Itoa(gid)); err == nil {
		return group.Name
	}
	return strconv.Itoa(gid)
}

func isMember(gid int) bool {
	groups, _ := os.Getgroups()
	return gid == os.Getegid() || slices.Contains(groups, gid)
}
