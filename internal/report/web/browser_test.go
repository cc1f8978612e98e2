package web

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestInChromium checks the page in a real browser, at phone and desktop widths. If
// LOCKRUN_TEST_PICTURES names a directory, it saves screenshots there.
func TestInChromium(t *testing.T) {
	tier.Only(t, tier.Tools)
	testserver.Need(t, "chromium")
	page := New(t.Context(), optionsFor(newShop(morning)))
	mux := http.NewServeMux()
	mux.Handle("/ops/lockrun/", page)
	mux.Handle("/outage/", New(t.Context(), Options{Timeout: time.Minute, Open: func() (survey.Source, error) {
		return nil, errors.New("cannot read " + shopStore + ": connection refused")
	}}))
	mux.Handle("/output/", printingJob(t))
	mux.Handle("/incident/", interruptedPayment(t))
	s := httptest.NewServer(mux)
	defer s.CloseClientConnections()
	link := newestRun(t, get(t, page, "/job?key=supplier-invoices").Body.String())
	testserver.Browser(t, "testdata/browser.js", s.URL+"/ops/lockrun/", link, os.Getenv("LOCKRUN_TEST_PICTURES"))
}

// printingJob serves the page of a running job with a snapshot.
func printingJob(t *testing.T) http.Handler {
	store := newSnapshotStore()
	_, save := store.start(t)
	save(strings.Repeat("imported 500 rows\n", 40) + strings.Repeat("x", 300) + "\n")

	return New(t.Context(), optionsFor(store))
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
