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
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestOpenPageInChromium checks how pages behave while they stay open. Each scenario of the script
// has its own site, below /NAME/.
func TestOpenPageInChromium(t *testing.T) {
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

	testserver.Browser(t, "testdata/open_page.js", s.URL)
}

// siteStore can fail, and its name shows how many actions preceded the latest poll.
type siteStore struct {
	*snapshotStore
	down            atomic.Bool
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

// site is a server behind a reverse proxy. A request for do?action=NAME changes the state of the
// store, the server or the proxy.
type site struct {
	t       *testing.T
	store   *siteStore
	save    func(output string)
	printed int // lines of the running job "k"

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

	_, s.save = s.store.start(t)
	s.print(100)
	s.start()

	return s
}

// start starts a server that polls its store five times a second.
func (s *site) start() {
	s.alive, s.stop = context.WithCancel(s.t.Context())

	page := New(s.alive, optionsFor(newSnapshotStore())).(*server)
	page.reader = newReader(optionsFor(s.store))
	page.reader.interval = 200 * time.Millisecond
	go page.reader.run(s.alive)

	s.page = page
}

func (s *site) finish(key string, outcome backends.Outcome) {
	end := backends.End{Outcome: outcome}
	if outcome == backends.Failed {
		end.Output = strings.Repeat("wide ", 100) + "\ngave up\n"
	}

	request := backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "web-1", TTL: time.Hour, Slots: 1}
	l, err := s.store.Acquire(s.t.Context(), core.Request{Request: request})
	if err == nil {
		err = l.Release(s.t.Context(), end)
	}
	if err != nil {
		s.t.Error(err)
	}
}

// print adds n lines to the live output. Like a real snapshot, the stored part starts in the middle
// of a line once the output is long.
func (s *site) print(n int) {
	s.printed += n

	var all strings.Builder
	for i := range s.printed {
		fmt.Fprintf(&all, "\x1b[32mrow-%03d\x1b[0m <imported>\nok\n", i)
	}
	s.save(all.String()[max(0, all.Len()-3500):])
}

func (s *site) do(action, key string) {
	switch action {
	case "fail":
		s.finish(key, backends.Failed)
	case "succeed":
		s.finish(key, backends.Succeeded)
	case "print":
		s.print(15)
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
