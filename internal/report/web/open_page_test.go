package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

func TestOpenPageInChromium(t *testing.T)   { runScenarios(t, "testdata/open_page.js") }
func TestHeldOutputInChromium(t *testing.T) { runScenarios(t, "testdata/held_output.js") }
func TestControlsInChromium(t *testing.T)   { runScenarios(t, "testdata/controls.js") }
func TestLayoutInChromium(t *testing.T)     { runScenarios(t, "testdata/layout.js") }

// runScenarios runs a browser script. Each of its scenarios has its own site, below /NAME/.
func runScenarios(t *testing.T, script string) {
	tier.Only(t, tier.Tools)
	testserver.Need(t, "chromium")

	var mu sync.Mutex
	sites := map[string]*site{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := path.Dir(r.URL.Path)

		mu.Lock()
		if sites[name] == nil {
			sites[name] = newSite(t)
		}
		site := sites[name]
		mu.Unlock()

		site.ServeHTTP(w, r)
	}))
	defer s.CloseClientConnections()

	testserver.Browser(t, script, s.URL)
}

// siteStore can fail, and its name shows how many actions preceded the latest poll.
type siteStore struct {
	*snapshotStore
	down, deleted   atomic.Bool
	actions, polled atomic.Int32
}

func (s *siteStore) Name() string { return fmt.Sprint("store-", s.polled.Load()) }

func (s *siteStore) Now(ctx context.Context) (time.Time, error) {
	s.polled.Store(s.actions.Load())
	if s.down.Load() {
		return time.Time{}, errors.New("connection refused")
	}
	return s.snapshotStore.Now(ctx)
}

func (s *siteStore) Snapshot(ctx context.Context, key string, token int64) (*snapshot.Snapshot, error) {
	if s.deleted.Load() {
		return nil, nil
	}
	return s.snapshotStore.Snapshot(ctx, key, token)
}

// site is a server behind a reverse proxy. A request for do?action=NAME changes the state of the
// store, the server or the proxy.
type site struct {
	t      *testing.T
	store  *siteStore
	advise terminal.Adviser

	// The current run of the job "k".
	lease  backends.Lease
	save   func(output string)
	output string

	frozen sync.RWMutex // locked while the server is frozen
	mu     sync.Mutex
	page   http.Handler    // nil while the server is stopped
	alive  context.Context // ends when the server stops
	stop   func()
}

func newSite(t *testing.T) *site {
	s := &site{t: t, store: &siteStore{snapshotStore: newSnapshotStore()}}
	for i := range 30 {
		s.finish(fmt.Sprintf("job-%02d", i), backends.Succeeded)
		s.finish("report", backends.Succeeded)
	}

	s.lease, s.save = s.store.start(t)
	s.printRows(100)
	s.start()

	return s
}

// start starts a server that polls its store five times a second.
func (s *site) start() {
	s.alive, s.stop = context.WithCancel(s.t.Context())

	idle, options := optionsFor(newSnapshotStore()), optionsFor(s.store)
	idle.Advise, options.Groups = s.advise, []string{"tenants/"}

	page := New(s.alive, idle).(*server)
	page.reader = newReader(options)
	page.reader.interval = 200 * time.Millisecond
	go page.reader.run(s.alive)

	s.page = page
}

func (s *site) finish(key string, outcome backends.Outcome) {
	end := backends.End{Outcome: outcome}
	if outcome == backends.Failed {
		end.Output = strings.Repeat("wide ", 100) + "\ngave up\n"
	}

	s.finishOn("web-1", key, end)
}

func (s *site) finishOn(holder, key string, end backends.End) {
	request := backends.Request{Key: key, Owner: backends.NewOwner(), Holder: holder, TTL: time.Hour, Slots: 1}
	l, err := s.store.Acquire(s.t.Context(), core.Request{Request: request})
	if err == nil {
		err = l.Release(s.t.Context(), end)
	}
	s.check(err)
}

// print adds text to the live output.
func (s *site) print(text string) {
	s.output += text
	s.save(s.stored())
}

// stored returns the end of the live output. Like a real snapshot, it starts in the middle of a
// line once the output is long.
func (s *site) stored() string { return s.output[max(0, len(s.output)-3500):] }

func (s *site) printRows(n int) {
	first, rows := strings.Count(s.output, "row-"), ""
	for i := range n {
		rows += fmt.Sprintf("\x1b[32mrow-%03d\x1b[0m <imported>\nok\n", first+i)
	}
	s.print(rows)
}

func (s *site) check(err error) {
	if err != nil {
		s.t.Error(err)
	}
}

// interrupt leaves an unresolved run of key.
func (s *site) interrupt(key, runID string) {
	_, err := s.store.Acquire(s.t.Context(), core.Plain(backends.Request{Key: key, RunID: runID, Attempts: 1,
		Owner: backends.NewOwner(), Holder: "web-1", TTL: time.Hour, Slots: 1}))
	s.check(err)

	_, err = s.store.Break(s.t.Context(), key, 0, "anna")
	s.check(err)
}

func (s *site) do(action, key string) {
	switch action {
	case "fail":
		s.finish(key, backends.Failed)
	case "succeed":
		s.finish(key, backends.Succeeded)
	case "print":
		s.printRows(15)
	case "print-text":
		s.print(key)
	case "end-run":
		end := backends.End{Outcome: backends.Outcome(key)}
		if end.Outcome != backends.Succeeded { // a success has only its snapshot
			end.Output = s.stored() + "gave up\n"
		}
		s.check(s.lease.Release(s.t.Context(), end))
	case "start-run":
		s.lease, s.save = s.store.start(s.t)
		s.output = ""
	case "start-two-slots": // the older run has stored output, and the newer one becomes the current run
		_, save := s.store.startWithSlots(s.t, 2)
		save("older run\n")
		s.lease, s.save = s.store.startWithSlots(s.t, 2)
		s.output = ""
	case "delete-snapshots":
		s.store.deleted.Store(true)
	case "pause":
		s.check(s.store.Pause(s.t.Context(), key, backends.Pause{By: "maria", Reason: strings.Repeat("new API ", 20)}))
	case "fail-many":
		for i := range 49 {
			s.finish(fmt.Sprint("broken-", i), backends.Failed)
		}
	case "fail-with-long-names":
		long := strings.Repeat("long", 20)
		s.finishOn(long, key, backends.End{Outcome: backends.Failed, Reason: reason.WithNoOutput("", "/var/log/"+long)})
	case "fail-with-long-line":
		s.finishOn("jobs-7d9f4-x2klp", key, backends.End{Outcome: backends.Failed, Output: strings.Repeat("wide ", 3200) + "gave up\n"})
	case "interrupt":
		s.interrupt(key, "payroll")
	case "hold":
		_, err := s.store.Acquire(s.t.Context(), core.Plain(backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "web-2", TTL: time.Hour, Slots: 1}))
		s.check(err)
	case "mark":
		s.check(s.store.MarkDone(s.t.Context(), backends.Record{Key: "report", RunID: key, Holder: "anna", Owner: backends.NewOwner(),
			Outcome: backends.Succeeded, Reason: reason.Marked("")}))
	case "select-store":
		s.advise = terminal.AdviserForAnyShell(&config.Config{Backends: []config.Store{{URL: key, From: "LOCKRUN_BACKEND"}}}, "")
		s.stop()
		s.start()
	case "stop-store", "start-store":
		s.store.down.Store(action == "stop-store")
	case "freeze-server":
		s.frozen.Lock()
	case "thaw-server":
		s.frozen.Unlock()
	case "stop-server":
		s.stop()
		s.page = nil
	case "start-server":
		s.start()
	default:
		s.t.Errorf("unknown action %q", action)
	}
}

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	if path.Base(r.URL.Path) == "do" {
		defer s.mu.Unlock()

		s.do(r.FormValue("action"), r.FormValue("key"))
		fmt.Fprint(w, "store-", s.store.actions.Add(1))
		return
	}
	page, alive := s.page, s.alive
	s.mu.Unlock()

	if page == nil {
		http.Error(w, "Bad Gateway", http.StatusBadGateway)
		return
	}

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(alive, cancel)()

	page.ServeHTTP(freezingWriter{w, &s.frozen}, r.WithContext(ctx))
}

// freezingWriter keeps its connection open, but sends nothing while frozen is locked.
type freezingWriter struct {
	http.ResponseWriter
	frozen *sync.RWMutex
}

func (w freezingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w freezingWriter) Write(b []byte) (int, error) {
	w.frozen.RLock()
	defer w.frozen.RUnlock()

	return w.ResponseWriter.Write(b)
}
