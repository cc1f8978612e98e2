package web

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// api serves the machine-readable endpoints. If the store is unavailable, they respond with 503
// instead of stale data.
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
		q, err := historyQuery(r.URL.Query())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		records := v.history(r.URL.Query().Get("key"), q)
		if s.reader.o.Viewers.check(r) != nil {
			records = withoutOutputs(records)
		}
		send(w, r, http.StatusOK, lines, func(w io.Writer) { terminal.JSONLines(w, records) })
	}
}

// historyQuery parses the URL parameters outcome and n, which correspond to --outcome and --limit.
func historyQuery(params url.Values) (q backends.Query, err error) {
	q.Outcomes = config.OutcomesOf(slices.DeleteFunc(params["outcome"], func(list string) bool { return list == "" })...)
	for _, o := range q.Outcomes {
		if !slices.Contains(config.AllOutcomes, o) {
			return q, errors.New("outcome must be a list of outcomes, like outcome=failed,missed")
		}
	}

	if text := params.Get("n"); text != "" {
		q.Limit, err = strconv.Atoi(text)
		if err != nil || q.Limit < 1 {
			return q, errors.New("n must be a positive integer, like n=20")
		}
	}

	return q, nil
}

// printStatus prints the lines of status --json.
func (v *View) printStatus(w io.Writer) {
	byKey := func(a, b *Job) int { return cmp.Compare(a.Key, b.Key) }
	for _, j := range slices.SortedFunc(slices.Values(v.Jobs), byKey) {
		states := slices.Clone(j.states)
		for i := range states { // a group's states have the keys of its members
			states[i].Key = j.Key
		}
		terminal.JSONLines(w, terminal.StatusLines(states, j.Verdict))
	}
}

// history returns the records of a key or a group, newest first. The empty key means all keys.
func (v *View) history(key string, q backends.Query) (all []*backends.Record) {
	for _, j := range v.Jobs {
		for _, r := range slices.Concat(j.Runs, j.Skips, j.Gaps) {
			if (key == "" || key == j.Key || key == r.Key) && q.AsksFor(r.Outcome) {
				all = append(all, r)
			}
		}
	}

	for _, act := range v.audit {
		if _, ofKeys := act.Scope.Prefix(); ofKeys && key != "" && act.Scope.Covers(key) {
			act.Key = key
		}
		if job, _ := v.groups.jobOf(act.Key); (key == "" || key == act.Key || key == job) && q.AsksFor(act.Outcome) {
			all = append(all, &act)
		}
	}
	slices.SortStableFunc(all, newestFirst)

	if q.Limit > 0 {
		return all[:min(q.Limit, len(all))]
	}
	return all
}

// events notifies the browser after each poll, so that it refreshes the page.
func (s *server) events(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // disable nginx's response buffering
	c := http.NewResponseController(w)
	for text := ": hello\n\n"; ; text = "data: new\n\n" {
		next := s.reader.request().replaced
		_ = c.SetWriteDeadline(time.Now().Add(time.Minute)) // fails only if deadlines are unsupported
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
