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
		_, err = os.Stat("/proc/self/") // if /proc is mounted, the kernel lacks time namespaces
		return 0, err == nil
	}
	return bootOffset(string(offsets))
})

// canLock reports whether OFD locks work on f. Some sandboxes reject them.
func canLock(f *os.File) bool {
	return f == nil || unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &unix.Flock_t{Type: unix.F_RDLCK}) == nil
}

// lock takes a shared OFD lock on n bytes at offset at. The lock lasts until it is unlocked or
// every copy of f's descriptor is closed.
func lock(f *os.File, at, n int64) error {
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: at, Len: n})
}

func unlock(f *os.File, at, n int64) {
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK, Start: at, Len: n})
}

// locked reports whether another open file description may hold a lock on any of the n bytes at
// offset at. If n is 0, the range has no end.
func locked(f *os.File, at, n int64) bool {
	l := unix.Flock_t{Type: unix.F_WRLCK, Start: at, Len: n}
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &l) != nil || l.Type != unix.F_UNLCK
}

// reserve preallocates space for the write-ahead log, so that leases can still be renewed and
// released for a while after the disk fills up.
func reserve(log string) {
	if fd, err := unix.Open(log, unix.O_WRONLY|unix.O_CLOEXEC, 0); err == nil {
		_ = unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, 0, 2*checkpointSize)
		_ = unix.Close(fd)
	}
}

// networks lists the file systems on which SQLite's locks do not work between hosts, and in some
// cases not even between processes.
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

// mountedAlone reports whether path is itself a mount point, as when a container mounts the
// database file without its directory.
func mountedAlone(path string) bool {
	var st unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, path, 0, 0, &st) == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
