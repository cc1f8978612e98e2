package sqlite

import (
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// If lockrun and its guard are both killed, their lock is gone although the job's other processes
// keep working. Those processes have the run's LOCKRUN_OWNER in their environment.

// searchTime limits a search of all processes, and is also how long its result is reused for other
// holders.
const searchTime = time.Second

// survivorTable tracks the processes of dead holders. It identifies a holder by its lock's offset.
type survivorTable struct {
	mu       sync.Mutex
	found    map[int64][]proctable.Process
	searched time.Duration  // when the search for found ended
	gone     map[int64]bool // dead holders that have no process left
}

var survivors = survivorTable{gone: map[int64]bool{}}

// remain reports whether a process of the dead holder is alive.
func (t *survivorTable) remain(holder int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.gone[holder] || t.lives(holder) {
		return !t.gone[holder]
	}

	// Processes that have exited since the last search may have started others.
	if t.found == nil || len(t.found[holder]) > 0 || boottime.Now() > t.searched+searchTime {
		t.found, t.searched = searchOwners(), boottime.Now()
	}

	t.gone[holder] = len(t.found[holder]) == 0
	return !t.gone[holder]
}

// areKnown is like remain, but does not search.
func (t *survivorTable) areKnown(holder int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	return t.lives(holder)
}

func (t *survivorTable) lives(holder int64) bool {
	return slices.ContainsFunc(t.found[holder], proctable.Process.Lives)
}

// searchOwners returns the processes of each run that it finds within searchTime. It reads them in
// the background, because reading a process's environment can hang.
func searchOwners() map[int64][]proctable.Process {
	type member struct {
		proctable.Process
		owner string
	}

	all := proctable.Living()
	members := make(chan member, len(all))
	go func() {
		defer close(members)
		for _, p := range all {
			if owner := p.Variable("LOCKRUN_OWNER"); owner != "" {
				members <- member{p, owner}
			}
		}
	}()

	found := map[int64][]proctable.Process{}
	for timeout := time.After(searchTime); ; {
		select {
		case m, ok := <-members:
			if !ok {
				return found
			}
			found[offsetOf(m.owner)] = append(found[offsetOf(m.owner)], m.Process)
		case <-timeout:
			return found
		}
	}
}
