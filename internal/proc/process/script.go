package process

import (
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// StartOf returns the start time of a process, which distinguishes the process from a later one
// with the same PID. It returns "" if the process has exited, and "unknown" on systems without
// Linux's /proc.
func StartOf(pid int) string {
	if !proctable.Available() {
		if syscall.Kill(pid, 0) == syscall.ESRCH {
			return ""
		}
		return "unknown"
	}

	p, ok := proctable.Read(pid)
	if !ok || p.Dead {
		return ""
	}
	return p.Start.String()
}

// Script tracks a process that is not lockrun's child, typically a shell script, together with its
// descendants, which keep running if the script is killed. Descendants in another session are
// considered daemons and are ignored.
//
// Without /proc, Script can only track the process itself and any process group that it leads.
type Script struct {
	pid       int
	session   int
	members   map[int]proctable.Process // the script and its descendants, by PID
	checkedAt time.Duration
}

// Follow starts tracking the process pid. start is the value that StartOf returned for the process,
// and protects against PID reuse.
func Follow(pid int, start string) *Script {
	s := &Script{pid: pid, members: map[int]proctable.Process{}, checkedAt: boottime.Now()}

	if p, ok := proctable.Read(pid); ok && (p.Hidden || p.Start.String() == start) {
		s.session = p.Session
		s.add(p)
	}
	return s
}

// Working reports whether the script or any of its descendants is still running. Call it several
// times a second, because a new descendant can be found reliably only while its parent is alive.
func (s *Script) Working() bool {
	if !proctable.Available() {
		groupLives := s.pid > 1 && syscall.Kill(-s.pid, 0) != syscall.ESRCH
		return groupLives || syscall.Kill(s.pid, 0) != syscall.ESRCH
	}

	known := slices.Collect(maps.Values(s.members))
	since := s.checkedAt
	s.checkedAt = boottime.Now()
	clear(s.members)

	var groupsWithExits []int // process groups in which a tracked process has died
	for _, old := range known {
		p, ok := proctable.Read(old.PID)
		if ok && p.Is(old) {
			s.add(p)
		}
		if !old.Lives() { // check after s.add, because the process may have died while s.add listed its children
			groupsWithExits = append(groupsWithExits, old.Group)
		}
	}

	if len(groupsWithExits) > 0 {
		s.addOrphans(groupsWithExits, since)
	}
	return len(s.members) > 0
}

// add adds p and its descendants to s.members, except for zombies and daemons.
func (s *Script) add(p proctable.Process) {
	_, known := s.members[p.PID]
	daemon := p.Session != s.session && p.PID != s.pid
	if known || p.Dead || daemon {
		return
	}

	s.members[p.PID] = p
	for _, pid := range proctable.Children(p.PID) {
		if child, ok := proctable.Read(pid); ok {
			s.add(child)
		}
	}
}

// addOrphans finds descendants of the script that were missed because their parent died between two
// polls, and adds them to s.members.
//
// A process counts as such an orphan if:
//
//   - it started after `since`,
//   - it is in one of the given process groups, but is not the group leader, and
//   - its parent is in a different process group.
//
// The last condition excludes unrelated commands that the script's parent shell runs in the same
// group.
func (s *Script) addOrphans(groups []int, since time.Duration) {
	for _, p := range proctable.Living() {
		if !slices.Contains(groups, p.Group) || p.Start+proctable.Tick < since {
			continue
		}

		parent, _ := proctable.Read(p.Parent)
		if parent.Group != p.Group && p.PID != p.Group {
			s.add(p)
		}
	}
}
