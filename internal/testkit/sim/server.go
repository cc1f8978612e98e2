package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// server is the server side of a simulated store. It provides exactly the guarantees that
// backends.Store requires.
type server struct {
	Store
	w      *world
	index  int // into Plan.Stores
	name   string
	random *rand.Rand

	items    map[string]backends.Item
	versions int
	journal  []change
	loads    map[load][]time.Duration
	watches  []watch
	stepped  time.Duration // the sum of all clock steps
	outages  []Outage

	living sync.Map // maps owners to processes for witness, which reads it outside events
}

// change is a write, and what it replaced.
type change struct {
	at     time.Duration
	by     *process
	before backends.Item
}

// load identifies one process's reads of one document.
type load struct {
	by   *process
	name string
}

type watch struct {
	name  string
	reply func(backends.Item, error)
}

// shows returns the store's clock reading at the true time t, ignoring clock steps and Blur.
func (s Store) shows(t time.Duration) time.Duration {
	return t + s.Offset + t/1e6*time.Duration(s.Drift)
}

func (s *server) clock() time.Time {
	t := s.shows(now()) + s.stepped
	if s.Blur > 0 {
		t += pick(s.random, -s.Blur, s.Blur, between(s.random, -s.Blur, s.Blur)) // extreme values are the most likely to expose bugs
	}

	return epoch.Add(t)
}

// outage returns the latest ongoing outage that affects a read, or a write if writes is set.
func (s *server) outage(writes bool) (_ Outage, found bool) {
	for _, o := range slices.Backward(s.outages) {
		if now() < o.At+o.For && (writes || !o.ReadOnly) {
			return o, true
		}
	}
	return Outage{}, false
}

func (s *server) get(name string) backends.Item {
	it := s.items[name]
	it.Name = name

	return it
}

func (s *server) swap(by *process, name, version string, data []byte) (backends.Item, error) {
	if is := s.get(name); is.Version != version {
		return is, backends.ErrConflict
	}

	s.versions++
	it := backends.Item{Name: name, Version: strconv.Itoa(s.versions), Data: data}
	s.set(by, it)

	return it, nil
}

func (s *server) remove(by *process, name, version string) error {
	if is := s.get(name); is.Version != "" && is.Version != version {
		return backends.ErrConflict
	}

	s.delete(by, name)
	return nil
}

func (s *server) delete(by *process, name string) {
	if s.get(name).Version != "" {
		s.set(by, backends.Item{Name: name})
	}
}

// set stores a document, or removes it if it has no version.
func (s *server) set(by *process, it backends.Item) {
	s.journal = append(s.journal, change{at: now(), by: by, before: s.get(it.Name)})
	s.put(it)
	s.w.written(s, it)

	s.watches = slices.DeleteFunc(s.watches, func(w watch) bool {
		if w.name == it.Name {
			w.reply(it, nil)
		}
		return w.name == it.Name
	})
}

func (s *server) put(it backends.Item) {
	if it.Version == "" {
		delete(s.items, it.Name)
	} else {
		s.items[it.Name] = it
	}
}

func (s *server) list(prefix string) []string {
	names := slices.Sorted(maps.Keys(s.items))
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

func (s *server) watch(name, version string, reply func(backends.Item, error)) {
	if is := s.get(name); is.Version != version {
		reply(is, nil)
		return
	}

	s.watches = append(s.watches, watch{name: name, reply: reply})
}

// stop begins an outage.
func (s *server) stop(o Outage) {
	s.outages = append(s.outages, o)

	if !o.ReadOnly {
		for _, w := range s.watches {
			w.reply(backends.Item{}, errReset)
		}
		s.watches = nil
	}

	for o.Loses > 0 && len(s.journal) > 0 && s.journal[len(s.journal)-1].at >= now()-o.Loses {
		last := s.journal[len(s.journal)-1]
		s.journal = s.journal[:len(s.journal)-1]

		s.put(last.before)
		s.w.undone = append(s.w.undone, undone{change: last, in: s, lostAt: now()})
	}
}

func (o Outage) play(w *world) {
	w.log("fault", "%s", literal(o))

	for _, s := range w.serversAt(o.Store) {
		o.For = max(o.For, 3*s.Blur) // a restart takes longer than the clock's uncertainty
		s.stop(o)
	}

	w.outages = append(w.outages, o)
}

func (c ClockStep) play(w *world) {
	w.log("fault", "the clock of store %d is set by %v", c.Store, c.By)

	for _, s := range w.serversAt(c.Store) {
		s.stepped += c.By
	}

	w.clockSteps = append(w.clockSteps, c)
}
