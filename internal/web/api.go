package web

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/show"
)

// api serves the endpoints for programs. If the store is down, they get an error instead of stale data.
func (s *server) api(w http.ResponseWriter, r *http.Request, name string) {
	v := s.reader.view(r.Context())
	if v.Err != nil || v.At.IsZero() {
		http.Error(w, cmp.Or(v.Err, errors.New("the store is still being read; try again")).Error(), http.StatusServiceUnavailable)
		return
	}
	const lines = "application/x-ndjson"
	switch name {
	case "healthz":
		send(w, r, http.StatusOK, "text/plain", func(w io.Writer) { fmt.Fprintln(w, "ok") })
	case "metrics":
		send(w, r, http.StatusOK, "text/plain; version=0.0.4; charset=utf-8", v.metrics.Print)
	case "status":
		send(w, r, http.StatusOK, lines, v.printStatus)
	case "history":
		records := v.history(r.URL.Query().Get("key"))
		if text := r.URL.Query().Get("n"); text != "" {
			n, err := strconv.Atoi(text)
			if err != nil || n < 1 {
				http.Error(w, "n must be a positive whole number, like n=20", http.StatusBadRequest)
				return
			}
			records = records[:min(n, len(records))]
		}
		send(w, r, http.StatusOK, lines, func(w io.Writer) { show.JSONLines(w, records) })
	}
}

// printStatus prints the lines of status --json.
func (v *View) printStatus(w io.Writer) {
	byKey := func(a, b *Job) int { return cmp.Compare(a.Key, b.Key) }
	for _, j := range slices.SortedFunc(slices.Values(v.Jobs), byKey) {
		show.JSONLines(w, show.StatusLines(j.states, j.Verdict))
	}
}

// history returns the records of a key or a group, newest first. The empty key means all keys.
func (v *View) history(key string) (all []*backends.Record) {
	for _, j := range v.Jobs {
		for _, r := range slices.Concat(j.Runs, j.Skips) {
			if key == "" || key == j.Key || key == r.Key {
				all = append(all, r)
			}
		}
	}
	slices.SortStableFunc(all, newest)

	return all
}

// events notifies the browser after each poll, so that it refreshes the page.
func (s *server) events(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // for nginx
	c := http.NewResponseController(w)
	for text := ": hello\n\n"; ; text = "data: new\n\n" {
		next := s.reader.request().replaced
		_ = c.SetWriteDeadline(time.Now().Add(time.Minute)) // fails only if the server has no deadlines
		if _, err := fmt.Fprint(w, text); err != nil || c.Flush() != nil {
			return
		}
		select {
		case <-next:
		case <-r.Context().Done():
			return
		}
	}
}
