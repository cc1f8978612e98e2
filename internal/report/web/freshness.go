package web

import (
	"context"
	"net/http"
	"time"
)

// staleAfter is how long a page presents its data as current without receiving newer data.
const staleAfter = 30 * time.Second

// until returns the time left until t. It uses the wall clock too, because the monotonic clock
// stops while the host is suspended.
func until(t time.Time) time.Duration { return min(time.Until(t), time.Until(t.Round(0))) }

// viewForPage is like view, but does not wait long if there is an earlier View, because an open page
// would mistake a long wait for an outage.
func (r *reader) viewForPage(ctx context.Context) *View {
	if r.latest.Load().At.IsZero() {
		return r.view(ctx)
	}

	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()

	return r.view(ctx)
}

// lifetime returns how much longer a page may present v as current, or 0 if v is stale. The page's
// script counts this duration down, so the browser's clock need not agree with any other.
func (v *View) lifetime() time.Duration {
	switch {
	case v.Err != nil:
		return 0
	case v.staleAt.IsZero():
		return staleAfter
	}
	return max(0, min(staleAfter, until(v.staleAt)))
}

// Warning is the banner of a page whose data is stale.
type Warning struct {
	Problem, Detail string
	AsOf            string // the part of Detail that gives the time of the data
	Title           string // replaces the page's title
}

// Stale reports whether the page's data was already stale when the page was rendered.
func (p *Page) Stale() bool { return p.Lifetime == 0 }

// Warning returns the warning of a stale page. For any other page, it returns the warning that the
// script shows if Lifetime passes without a refresh.
func (p *Page) Warning() Warning {
	w := Warning{Problem: "This page is out of date"}

	switch {
	case p.Err != nil:
		w.Problem = "The store is unavailable"
	case p.Stale():
		w.Detail = "lockrun serve is waiting for the store. "
	default:
		w.Detail = "No new data has arrived from lockrun serve. "
	}

	switch {
	case !p.At.IsZero():
		w.AsOf = "The data below is from " + p.At.Format("15:04:05 MST on 2 Jan") + "."
		w.Detail += w.AsOf
	case p.Err != nil:
		w.Detail = "Every attempt to read the store has failed since lockrun serve started."
	}

	w.Title = w.Problem
	if p.Name == "job" || p.Name == "run" {
		w.Title += ": " + p.Title
	}
	return w
}

// status returns the page's HTTP status code.
func (p *Page) status() int {
	switch p.Name {
	case "missing":
		return http.StatusNotFound
	case "unknown":
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}
