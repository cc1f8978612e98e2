//go:build !linux

package input

// bytesPending is FIONREAD of macOS and the BSDs.
const bytesPending = 0x4004667f

// readWatch is a no-op on this system, because only Linux can report reads from a pipe.
type readWatch struct{}

func watchReads(map[int]int) *readWatch { return nil }

func (*readWatch) first() (fd int, found bool) { return 0, false }
func (*readWatch) close()                      {}
