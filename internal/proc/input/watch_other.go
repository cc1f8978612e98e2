//go:build !linux

package input

// bytesPending is FIONREAD of macOS and the BSDs.
const bytesPending = 0x4004667f

// readWatch sees nothing, since only Linux reports the reads of a pipe.
type readWatch struct{}

func watchReads(map[int]int) *readWatch { return nil }

func (*readWatch) first() (fd int, found bool) { return 0, false }
func (*readWatch) close()                      {}
