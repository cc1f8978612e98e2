package web

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testserver"
)

// liveShop is a shop in which something happens while people look.
type liveShop struct {
	*shop
	mu   sync.Mutex
	news []backends.Record
	dead bool
}

func (o *liveShop) Now(context.Context) (time.Time, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.dead {
		return time.Time{}, errors.New("connection refused")
	}
	return o.now, nil
}

func (o *liveShop) History(ctx context.Context, q backends.Query) ([]backends.Record, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	all, err := o.shop.History(ctx, q)
	return append(q.Select(append([]backends.Record{}, o.news...)), all...), err
}

func (o *liveShop) Status(context.Context, ...string) ([]backends.State, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := o.states
	for _, r := range o.news {
		all = append(all[:len(all):len(all)], backends.State{Key: r.Key, State: backends.Free, Token: r.Token})
	}
	return all, nil
}

// happen is what the browser's script asks for.
func (o *liveShop) happen(w http.ResponseWriter, r *http.Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if strings.HasSuffix(r.URL.Path, "news") {
		o.news = []backends.Record{{Key: "fresh-trouble", Token: 1, Outcome: backends.Failed, Holder: "web-1", StartedAt: o.now, EndedAt: o.now}}
	}
	o.dead = strings.HasSuffix(r.URL.Path, "die")
}

// TestInChromium has a real browser look at the page, on a phone and on large screens. LOCKRUN_TEST_PICTURES names a folder for pictures.
func TestInChromium(t *testing.T) {
	testserver.Need(t, "chromium")
	o := &liveShop{shop: newShop(morning)}
	page := New(t.Context(), optionsFor(o))
	mux := http.NewServeMux()
	mux.Handle("/ops/lockrun/", page)
	mux.HandleFunc("/ops/lockrun/test/", o.happen)
	s := httptest.NewServer(mux)
	defer s.CloseClientConnections()
	run := regexp.MustCompile(`<td><a href="(run[^"]*)">06:45`).FindStringSubmatch(get(t, page, "/job?key=supplier-invoices").Body.String())
	if run == nil {
		t.Fatal("no link to the run")
	}
	testserver.Browser(t, "testdata/browser.js", s.URL+"/ops/lockrun/", strings.ReplaceAll(run[1], "&amp;", "&"), os.Getenv("LOCKRUN_TEST_PICTURES"))
}
