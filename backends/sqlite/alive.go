package sqlite

import (
	"fmt"
	"hash/fnv"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// A holder proves that it is alive by a lock on one byte of the database, far past its end. Such a lock belongs to the open file
// and not to a process: it ends with the last process that has it open, however that died. A PID would prove nothing,
// since containers have their own.
//
// The lock only ever shortens a lease. A holder that is frozen keeps its lock, and loses the lease when its time is up.

// pinned is this process's own open file of a database. It is never closed, because closing any open file of a database drops
// the locks that SQLite has on it.
type pinned struct {
	file *os.File
	ino  uint64 // a file that was put in the place of another proves nothing
}

var (
	mu   sync.Mutex
	pins = map[string]pinned{} // by path
	held = map[string]pinned{} // by path and proof
)

// SQLite's readers lock the first of these bytes. Holders lock one from firstProof on.
const (
	firstReader, readers = 0x40000000 + 2, 510
	firstProof           = 1 << 62
)

// pinFile opens the database, unless this process has it open.
func pinFile(path string, ino uint64) {
	mu.Lock()
	defer mu.Unlock()
	if p := pins[path]; p.file != nil && p.ino == ino {
		return
	}
	var st unix.Stat_t
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil || unix.Fstat(fd, &st) != nil {
		return // SQLite will say why
	}
	pins[path] = pinned{os.NewFile(uintptr(fd), path), st.Ino}
}

// holdReadLock holds a reader's lock until this process ends. Otherwise SQLite would treat this run as the last user: it would copy the
// whole write-ahead log, wait for the disk twice and delete the log.
func holdReadLock(path string) {
	mu.Lock()
	defer mu.Unlock()
	if p := pins[path]; p.file != nil {
		_ = lock(p.file, firstReader, readers)
	}
}

// hasProofs reports whether the kernel has such locks. Before the file exists, the system is all there is to go by.
func (s *Store) hasProofs() bool {
	mu.Lock()
	defer mu.Unlock()
	return canLock(pins[s.path].file)
}

// anyHolder reports whether any holder is alive.
func (s *Store) anyHolder() bool {
	mu.Lock()
	defer mu.Unlock()
	p := pins[s.path]
	for _, h := range held { // the kernel does not show a file its own locks
		if h == p {
			return true
		}
	}
	return p.file != nil && locked(p.file, firstProof, 0)
}

// Attend implements backends.Witness.
func (s *Store) Attend(owner string) string {
	mu.Lock()
	defer mu.Unlock()
	p := pins[s.path]
	proof, at := proofOf(owner, p.ino)
	if _, again := held[s.path+proof]; !again && (p.file == nil || lock(p.file, at, 1) != nil) {
		return ""
	}
	held[s.path+proof] = p
	reserve(s.file() + "-wal")
	return proof
}

func proofOf(owner string, ino uint64) (proof string, at int64) {
	h := fnv.New64a()
	_, _ = h.Write([]byte(owner))
	at = int64(firstProof | h.Sum64()>>2)
	return fmt.Sprintf("live-%d-%d", ino, at), at
}

// File implements backends.Witness.
func (s *Store) File(proof string) *os.File {
	mu.Lock()
	defer mu.Unlock()
	return held[s.path+proof].file
}

// Ended implements backends.Witness.
func (s *Store) Ended(proof string) bool {
	mu.Lock()
	defer mu.Unlock()
	var ino uint64
	var at int64
	_, err := fmt.Sscanf(proof, "live-%d-%d", &ino, &at)
	_, mine := held[s.path+proof]
	p := pins[s.path]
	return err == nil && !mine && p.file != nil && p.ino == ino && !locked(p.file, at, 1)
}

// Leave implements backends.Witness.
func (s *Store) Leave(owner string) {
	mu.Lock()
	defer mu.Unlock()
	for key, p := range held {
		if proof, at := proofOf(owner, p.ino); key == s.path+proof {
			unlock(p.file, at, 1)
			delete(held, key)
		}
	}
}

// countAlive counts the proofs in a document that have not ended.
func (s *Store) countAlive(data []byte) (n int) {
	for text := range strings.SplitSeq(string(data), `"`) {
		if strings.HasPrefix(text, "live-") && !s.Ended(text) {
			n++
		}
	}
	return n
}
