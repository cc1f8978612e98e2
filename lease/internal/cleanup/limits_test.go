package cleanup_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease/internal/cleanup"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// spyStore is a store whose clock is fixed at Clock(0). It logs requests as "OPERATION NAME", and
// its List method returns names in reverse order.
type spyStore struct {
	*memory.Store
	before func(request string) error // optional hook that can fail a request

	mu       sync.Mutex
	requests []string
}

func newSpyStore(t *testing.T, documents ...map[string]string) *spyStore {
	s := &spyStore{Store: memory.New(func() time.Time { return Clock(0).Now })}
	for _, some := range documents {
		for name, text := range some {
			put(t, s.Store, name, text)
		}
	}
	return s
}

func (s *spyStore) arrive(op string, names ...string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, name := range names {
		s.requests = append(s.requests, op+" "+name)
		if s.before == nil {
			continue
		}
		if err := s.before(op + " " + name); err != nil {
			return err
		}
	}
	return nil
}

// fail makes every request that begins with prefix return err.
func (s *spyStore) fail(prefix string, err error) {
	s.before = func(request string) error {
		if strings.HasPrefix(request, prefix) {
			return err
		}
		return nil
	}
}

func (s *spyStore) count(prefix string) int {
	return len(slices.DeleteFunc(slices.Clone(s.requests), func(request string) bool { return !strings.HasPrefix(request, prefix) }))
}

func (s *spyStore) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	if err := s.arrive("load", names...); err != nil {
		return nil, time.Time{}, err
	}
	return s.Store.Load(ctx, names...)
}

func (s *spyStore) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if err := s.arrive("swap", name); err != nil {
		return backends.Item{}, time.Time{}, err
	}
	return s.Store.Swap(ctx, name, version, data)
}

// List returns the names even with an error, like a store that fails on the last page of a listing.
func (s *spyStore) List(ctx context.Context, prefix string) ([]string, error) {
	names, err := s.Store.List(ctx, prefix)
	if err != nil {
		return nil, err
	}

	slices.Sort(names)
	slices.Reverse(names)
	return names, s.arrive("list", prefix)
}

func (s *spyStore) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	if err := s.arrive("list", prefix); err != nil {
		return nil, err
	}
	return s.Store.ListFrom(ctx, prefix, after, limit)
}

func (s *spyStore) Remove(ctx context.Context, name, version string) error {
	if err := s.arrive("remove", name); err != nil {
		return err
	}
	return s.Store.Remove(ctx, name, version)
}

func recordAt(since time.Duration) string {
	return state.EncodeRecord(backends.Record{Key: "k", Outcome: backends.Failed, EndedAt: Clock(since).Now})
}

// keyWith returns a document for key "k" with additional JSON members and the given number of
// records, all dated Clock(0).
func keyWith(members string, records int) map[string]string {
	text := `{"lockrun":1,"key":"k","rev":2,` + members + `}` + strings.Repeat("\n"+recordAt(0), records)
	return map[string]string{storage.KeyName("k"): text}
}

// JSON members for keyWith.
const (
	inOrder   = `"token":1`
	overdue   = `"swept":1`
	archived  = `"moved":true`
	forgotten = `"forgot":{"rev":2}`
)

// refusalsFrom returns n refusal documents, one second apart, starting at Clock(since).
func refusalsFrom(since time.Duration, n int) map[string]string {
	all := map[string]string{}
	for i := range n {
		at := since + time.Duration(i)*time.Second
		all[storage.RefusalName("k", Clock(at).Now, "a")] = recordAt(at)
	}
	return all
}

// packAt returns a pack of refusals that holds the older records followed by one dated
// Clock(since).
func packAt(since time.Duration, older ...string) map[string]string {
	name := storage.PackName(storage.RefusalName("k", Clock(since).Now, "a"))
	return map[string]string{name: strings.Join(append(older, recordAt(since)), "\n")}
}

// runStateAt returns the document of a run state that was archived at Clock(since).
func runStateAt(since time.Duration, id string, mark state.RunState) map[string]string {
	at := Clock(since).Now
	return map[string]string{storage.RunStateNames("k", id, at, at)[0]: string(state.Marshal(mark))}
}

func document(t *testing.T, s *spyStore) *state.Document {
	t.Helper()
	d, err := state.Decode("k", []byte(Stored(t, s.Store, storage.KeyName("k"))))
	testutil.Check(t, err)
	return d
}

func cleaner(s backends.Store, inUse cleanup.InUse) *cleanup.Cleaner {
	return cleanup.New(storage.New(s, backends.Options{}), nil, inUse, nil)
}

// cleanAsARun performs the cleanup that follows a release.
func cleanAsARun(t *testing.T, s *spyStore) {
	cleaner(s, nil).AfterRecord(t.Context(), document(t, s), Clock(0))
}

type parts = []map[string]string

func TestRequestsOfCleanupAfterRun(t *testing.T) {
	now := Clock(0).Now
	youngMark := runStateAt(0, "a", state.RunState{Rev: 1, At: now})
	youngTicks := map[string]string{storage.TicksName("k", now): fmt.Sprintf("2026-01-01 1 %d 86400 B\n", now.Unix())}

	for name, c := range map[string]struct {
		documents parts
		requests  map[string]int
	}{
		"no requests if an older version dropped the time of the last sweep": {
			documents: parts{keyWith(inOrder, 1)}, requests: map[string]int{"": 0},
		},
		"refusals are listed when a page is written": {
			documents: parts{keyWith(inOrder, untilCompaction)}, requests: map[string]int{"list": 1, "list s/": 1},
		},
		"all directories are listed with every 16th page": {
			documents: parts{keyWith(`"log":{"first":15,"next":15}`, untilCompaction)}, requests: map[string]int{"list": 8},
		},
		"recent archives are listed but not loaded": {
			documents: parts{keyWith(archived+`,"done_age":`+fmt.Sprint(int64(2*storage.Period)), untilCompaction), youngMark, youngTicks},
			requests:  map[string]int{"list": 3, "load r/": 0, "load t/": 0, "swap k/": 1},
		},
		"single refusals are not loaded": {
			documents: parts{keyWith(overdue, 1), refusalsFrom(-time.Hour, 3)}, requests: map[string]int{"load s/": 0},
		},
		"only refusals that the last pack can contain are loaded": {
			documents: parts{keyWith(overdue, 1), refusalsFrom(-1000*Day, 40), packAt(-999 * Day)}, requests: map[string]int{"load s/": 33},
		},
	} {
		s := newSpyStore(t, c.documents...)
		cleanAsARun(t, s)

		for prefix, want := range c.requests {
			if got := s.count(prefix); got != want {
				t.Errorf("%s: got %d requests with prefix %q, want %d: %q", name, got, prefix, want, s.requests)
			}
		}
	}
}

func TestDocumentsLeftByCleanupAfterRun(t *testing.T) {
	oldPage := map[string]string{storage.PageName("k", 100): recordAt(-1000 * Day)}
	paged := keyWith(overdue+`,"log":{"first":100,"next":101}`, 1)
	tick := runStateAt(0, "2026-01-01T00:00:00Z", state.RunState{Rev: 2, At: Clock(0).Now, Schedule: "@daily"})
	oldMark := runStateAt(0, "a", state.RunState{Rev: 1, At: Clock(0).Now})

	for name, c := range map[string]struct {
		documents parts
		fails     string
		directory string
		left      int
	}{
		"an expired page":                               {documents: parts{paged, oldPage}, directory: "h/"},
		"a page that the key still references":          {documents: parts{paged, oldPage}, fails: "swap k/", directory: "h/", left: 1},
		"more refusals than one step deletes":           {documents: parts{keyWith(overdue, 1), refusalsFrom(-1000*Day, 70)}, directory: "s/", left: 6},
		"a listing that fails partway":                  {documents: parts{keyWith(overdue, 1), refusalsFrom(-1000*Day, 2)}, fails: "list s/", directory: "s/", left: 2},
		"a pack after an expired refusal":               {documents: parts{keyWith(overdue, 1), refusalsFrom(-1000*Day, 1), refusalsFrom(-time.Hour, 32)}, directory: "s/", left: 1},
		"a pack is not packed again":                    {documents: parts{keyWith(overdue, 1), packAt(-Day), refusalsFrom(-time.Hour, 31)}, directory: "s/", left: 32},
		"a tick of a key that has no schedule any more": {documents: parts{keyWith(overdue+`,"forgot":{"rev":1}`, 1), tick}, directory: "r/", left: 1},
		"a recent run state that was forgotten": {
			documents: parts{keyWith(overdue+`,"forgot":{"rev":1},"done_age":`+fmt.Sprint(int64(2*storage.Period)), 1), oldMark}, directory: "r/",
		},
	} {
		s := newSpyStore(t, c.documents...)
		if c.fails != "" {
			s.fail(c.fails, errDown)
		}
		cleanAsARun(t, s)

		if left := Listed(t, s.Store, c.directory); len(left) != c.left {
			t.Errorf("%s: want %d documents, got %v", name, c.left, left)
		}
	}
}

func TestSweepWithoutFullPageDoesNotAdvancePageNumber(t *testing.T) {
	s := newSpyStore(t, keyWith(overdue, 1))
	cleanAsARun(t, s)
	if d := document(t, s); d.Log.Next != 0 || d.Swept == 1 {
		t.Errorf("the next page is %d, and the last sweep was at %d", d.Log.Next, d.Swept)
	}
}

func TestWhatPruneCounts(t *testing.T) {
	longAgo := Clock(-1000 * Day).Now
	rec := backends.Record{Key: "k", Outcome: backends.Failed, StartedAt: longAgo, EndedAt: longAgo}
	rec.Output = storage.OutputName(rec)
	withOutput := map[string]string{storage.KeyName("k"): `{"lockrun":1,"key":"k","rev":1}` + "\n" + state.EncodeRecord(rec), rec.Output: "text"}

	for name, c := range map[string]struct {
		documents parts
		want      core.Pruned
	}{
		"an expired run state":            {documents: parts{keyWith(archived, 1), runStateAt(0, "a", state.RunState{At: longAgo})}, want: core.Pruned{Keys: 1, Documents: 1}},
		"a part of a pack":                {documents: parts{keyWith(inOrder, 1), packAt(-Day, recordAt(-1000*Day))}, want: core.Pruned{Keys: 1, Documents: 1}},
		"the output of the last record":   {documents: parts{withOutput}, want: core.Pruned{Keys: 1, Documents: 1}},
		"the refusals of a missing key":   {documents: parts{refusalsFrom(-time.Hour, 2)}, want: core.Pruned{Documents: 2}},
		"a forgotten and a foreign key":   {documents: parts{keyWith(forgotten, 0), {"k/other": "text"}}, want: core.Pruned{Skipped: 1}},
		"all that belongs to an idle key": {documents: parts{keyWith(inOrder, 0), {storage.StopName("k", 2): "stop"}}, want: core.Pruned{Keys: 1, Idle: 1, Documents: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := prunedAsPlanned(t, newSpyStore(t, c.documents...), core.PruneOptions{Idle: 2000 * Day}); got != c.want {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestPruneListsTheKeysOnceIfNoneIsForgotten(t *testing.T) {
	s := newSpyStore(t, keyWith(inOrder, 1))
	Pruned(t, host(s), core.PruneOptions{})
	if s.count("list k/") != 1 {
		t.Errorf("got requests %q, want one listing of the keys", s.requests)
	}
}

// Revision 0 simulates runs that all read the key before the first refusal created its document.
func TestRefusalsTriggerCleanupRarelyAndNeverForNewKey(t *testing.T) {
	const n = 400 // one refusal in 32 triggers cleanup
	for rev, most := range map[int64]int{0: 0, 2: n / 4} {
		s := newSpyStore(t, keyWith(inOrder, 1))
		c, d := cleaner(s, nil), &state.Document{Key: "k", Rev: rev}
		for range n {
			testutil.Check(t, c.RecordRefusal(t.Context(), d, "a", backends.Record{Key: "k", EndedAt: Clock(0).Now}))
		}

		if got := s.count("list"); got > most {
			t.Errorf("at revision %d, %d of %d refusals triggered cleanup", rev, got, n)
		}
	}
}
