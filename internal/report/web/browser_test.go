package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestInChromium checks the page in a real browser, at phone and desktop widths. If
// LOCKRUN_TEST_PICTURES names a directory, it saves screenshots there.
func TestInChromium(t *testing.T) {
	tier.Only(t, tier.Tools)
	testserver.Need(t, "chromium")
	page := New(t.Context(), optionsFor(newShop(morning)))
	store, options := newFlaky()
	mux := http.NewServeMux()
	mux.Handle("/ops/lockrun/", page)
	// The browser script triggers events in a second store while it watches that store's page.
	mux.Handle("/live/", New(t.Context(), options))
	mux.HandleFunc("/live/news", func(http.ResponseWriter, *http.Request) { run(t, store, "fresh-trouble", backends.Failed) })
	mux.HandleFunc("/live/die", func(http.ResponseWriter, *http.Request) { store.dead.Store(true) })
	mux.HandleFunc("/live/recover", func(http.ResponseWriter, *http.Request) { store.dead.Store(false) })
	mux.Handle("/output/", printingJob(t))
	mux.Handle("/incident/", interruptedPayment(t))
	s := httptest.NewServer(mux)
	defer s.CloseClientConnections()
	link := newestRun(t, get(t, page, "/job?key=supplier-invoices").Body.String())
	testserver.Browser(t, "testdata/browser.js", s.URL+"/ops/lockrun/", link, os.Getenv("LOCKRUN_TEST_PICTURES"))
}

// printingJob serves the page of a running job with a snapshot. A request for /output/print updates
// the snapshot.
func printingJob(t *testing.T) http.Handler {
	output := strings.Repeat("imported 500 rows\n", 40) + strings.Repeat("x", 300) + "\n"

	store := newSnapshotStore()
	_, save := store.start(t)
	save(output)

	mux := http.NewServeMux()
	mux.Handle("/", New(t.Context(), optionsFor(store)))
	mux.HandleFunc("/output/print", func(http.ResponseWriter, *http.Request) { save(output + "waiting for <table> orders\n") })
	return mux
}

// interruptedPayment serves the page of a job with an unresolved run, blocked ticks and a later
// success.
func interruptedPayment(t *testing.T) http.Handler {
	cards := func(n int) (output string) {
		for i := range n {
			output += fmt.Sprintf("charged card %d of 40\n", i+1)
		}
		return output
	}

	var page string
	withPayments(t, func(p payments) {
		p.end(p.start(cards(40)), 4*time.Minute, success)
		p.crash(cards(20))
		p.end(p.start(cards(40)), time.Second, success)
		page = p.html("")
	})

	mux := http.NewServeMux()
	mux.Handle("/", New(t.Context(), optionsFor(newSnapshotStore())))
	mux.HandleFunc("/incident/job", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, page) })
	return mux
}
