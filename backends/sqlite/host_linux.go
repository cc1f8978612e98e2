package sqlite

import (
	"errors"
	"io/fs"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// listUsers is the command that lists the processes that have a file open.
const listUsers = "fuser -v "

// namespaceOffset returns how far this process's boot clock is ahead of the host's.
var namespaceOffset = sync.OnceValues(func() (_ time.Duration, known bool) {
	if !boottime.CountsSuspend() {
		return 0, false
	}

	offsets, err := os.ReadFile("/proc/self/timens_offsets")
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat("/proc/self/") // if that is there, the kernel has no time namespaces
		return 0, err == nil
	}
	return bootOffset(string(offsets))
})

// canLock is false in a sandbox that refuses locks of open files.
func canLock(f *os.File) bool {
	return f == nil || unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &unix.Flock_t{Type: unix.F_RDLCK}) == nil
}

// lock locks n bytes for as long as anybody has this open file.
func lock(f *os.File, at, n int64) error {
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: at, Len: n})
}

func unlock(f *os.File, at, n int64) {
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK, Start: at, Len: n})
}

// locked reports whether another open file may have one of these bytes locked. n is 0 for all bytes from there on.
func locked(f *os.File, at, n int64) bool {
	l := unix.Flock_t{Type: unix.F_WRLCK, Start: at, Len: n}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &l) != nil || l.Type != unix.F_UNLCK
}

// reserve keeps room for the write-ahead log, so that a lease can be renewed and released for a while when the disk is full.
func reserve(log string) {
	if fd, err := unix.Open(log, unix.O_WRONLY|unix.O_CLOEXEC, 0); err == nil {
		_ = unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, 2*longLog)
		_ = unix.Close(fd)
	}
}

// networks are file systems on which SQLite's locks do not work between hosts, and on some not even between processes.
var networks = map[int64]string{
	unix.NFS_SUPER_MAGIC: "NFS", unix.SMB_SUPER_MAGIC: "SMB", unix.SMB2_SUPER_MAGIC: "SMB", unix.CIFS_SUPER_MAGIC: "SMB",
	unix.V9FS_MAGIC: "9p", unix.FUSE_SUPER_MAGIC: "FUSE", unix.CEPH_SUPER_MAGIC: "Ceph", unix.AFS_SUPER_MAGIC: "AFS",
	unix.OCFS2_SUPER_MAGIC: "OCFS2", 0x01161970: "GFS2", 0x0bd00bd0: "Lustre", 0x47504653: "GPFS", 0x19830326: "BeeGFS",
}

// network returns the name of the network file system that dir is on, or "".
func network(dir string) string {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return ""
	}
	return networks[int64(uint32(st.Type))]
}

// mountedAlone reports whether a container was given this one file, and not its folder.
func mountedAlone(path string) bool {
	var st unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, path, 0, 0, &st) == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
