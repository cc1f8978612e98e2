package sqlite

import (
	"fmt"
	"hash/fnv"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// A holder proves that it is alive by locking one byte of the database file, far past its end. The
// lock is an open file description (OFD) lock, which the kernel releases when the last process
// sharing the description exits, for any reason. A PID would prove nothing, because containers have
// separate PID namespaces.
//
// The lock can only shorten a lease. A frozen holder keeps the lock, but still loses its lease when
// the lease expires.

// pinned is this process's own descriptor for a database file. It is never closed, because closing
// any descriptor of the file would release SQLite's POSIX locks on it.
type pinned struct {
	file *os.File
	ino  uint64 // identifies the file, because locks on a replacement prove nothing
}

var (
	mu   sync.Mutex
	pins = map[string]pinned{} // by path
	held = map[string]pinned{} // by path and proof
)

// SQLite's readers lock the byte range that starts at firstReader. Each holder locks one byte at or
// after firstProof.
const (
	firstReader, readers = 0x40000000 + 2, 510
	firstProof           = 1 << 62
)

// pinFile opens the database file, unless this process has already pinned the same inode.
func pinFile(path string, ino uint64) {
	mu.Lock()
	defer mu.Unlock()
	if p := pins[path]; p.file != nil && p.ino == ino {
		return
	}
	var st unix.Stat_t
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil || unix.Fstat(fd, &st) != nil {
		return // SQLite reports the error when it opens the file
	}
	pins[path] = pinned{os.NewFile(uintptr(fd), path), st.Ino}
}

// holdReadLock takes SQLite's shared lock until the process exits. Otherwise, if no other process
// had the database open, closing the connection would make SQLite checkpoint the whole write-ahead
// log, sync twice and delete the log.
func holdReadLock(path string) {
	mu.Lock()
	defer mu.Unlock()
	if p := pins[path]; p.file != nil {
		_ = lock(p.file, firstReader, readers)
	}
}

// hasProofs reports whether OFD locks are available for liveness proofs. Until the file has been
// opened, the result depends only on the operating system.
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
	for _, h := range held { // F_OFD_GETLK does not report the descriptor's own locks
		if h == p {
			return true
		}
	}
	return p.file != nil && locked(p.file, firstProof, 0)
}

// Attend implements [backends.Witness]. It takes a file lock that shows that owner is alive, and
// returns the lock's identifier (the proof), or "" if locking fails.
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
	at = offsetOf(owner)
	return fmt.Sprintf("live-%d-%d", ino, at), at
}

// offsetOf returns the byte that owner locks.
func offsetOf(owner string) int64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(owner))
	return int64(firstProof | h.Sum64()>>2)
}

// File implements [backends.Witness]. It returns the open file that holds the lock for proof, or
// nil if this process does not hold that lock.
func (s *Store) File(proof string) *os.File {
	mu.Lock()
	defer mu.Unlock()
	return held[s.path+proof].file
}

// Ended implements [backends.Witness]. It reports whether the file lock for proof has definitely
// been released, and no process of its run is visible.
func (s *Store) Ended(proof string) bool {
	at, unlocked := s.isUnlocked(proof)
	return unlocked && !survivors.remain(at)
}

func (s *Store) isUnlocked(proof string) (at int64, unlocked bool) {
	mu.Lock()
	defer mu.Unlock()
	var ino uint64
	_, err := fmt.Sscanf(proof, "live-%d-%d", &ino, &at)
	_, mine := held[s.path+proof]
	p := pins[s.path]
	return at, err == nil && !mine && p.file != nil && p.ino == ino && !locked(p.file, at, 1)
}

// Leave implements [backends.Witness]. It releases the file lock that [Store.Attend] took for
// owner.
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

// countAlive counts the liveness proofs in a document whose holders may be alive. It searches no
// processes, because a released lease can still have a proof.
func (s *Store) countAlive(data []byte) (n int) {
	for text := range strings.SplitSeq(string(data), `"`) {
		if !strings.HasPrefix(text, "live-") {
			continue
		}
		if at, unlocked := s.isUnlocked(text); !unlocked || survivors.areKnown(at) {
			n++
		}
	}
	return n
}
