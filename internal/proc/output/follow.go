package output

import (
	"bytes"
	"os"
)

// anchorSize is how many bytes a follower rereads to detect that the log file was truncated.
// Comparing them with the previous read works even if the file has since grown back to its old
// size.
const anchorSize = 256

// follower reads data appended to a log through any descriptor, including descriptors that the
// command opened itself. If the log is truncated, the follower stops reading permanently and
// retains the text that it has already read.
type follower struct {
	log        *os.File
	start, end int64  // the log's size before the command started, and at the last read
	anchor     []byte // the bytes just before offset end, compared to detect truncation
	text       []byte // the result of the last read
	truncated  bool
}

func newFollower(log *os.File, size int64) *follower {
	return &follower{log: log, start: size, end: size, anchor: readRange(log, 0, size, anchorSize)}
}

// update sets f.text to the last `limit` bytes appended to the log. size is the log's current size.
func (f *follower) update(size int64, limit int) {
	if f.truncated {
		return
	}

	text, anchor := readRange(f.log, f.start, size, limit), readRange(f.log, 0, size, anchorSize)

	// The log was truncated if it has shrunk, or if the bytes at its previous end no longer match
	// their copy in f.anchor. Checking after the read also detects a truncation during the read.
	f.truncated = size < f.end || !bytes.Equal(f.anchor, readRange(f.log, 0, f.end, anchorSize))
	if !f.truncated {
		f.end, f.anchor, f.text = size, anchor, text
	}
}

// readRange returns the last limit bytes between two offsets, or as many of them as can be read.
func readRange(file *os.File, start, end int64, limit int) []byte {
	start = max(start, end-int64(limit))
	text := make([]byte, max(end-start, 0))

	n, _ := file.ReadAt(text, start)
	return text[:n]
}
