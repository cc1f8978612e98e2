//go:build !linux

package input

// bytesPending is the number of the FIONREAD ioctl on macOS and the BSDs. That ioctl returns the
// number of unread bytes.
const bytesPending = 0x4004667f

// readWatch is a no-op on this system, because only Linux can report reads from a pipe.
type readWatch struct{}

func watchReads(map[int]int) *readWatch { return nil }

func (*readWatch) first() (fd int, found bool) { return 0, false }
func (*readWatch) close()                      {}
