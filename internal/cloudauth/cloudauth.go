// Package cloudauth adds credentials to HTTP requests. It finds them where the clouds' own programs do, and renews them before
// they expire. It looks for them when the first request is sent.
package cloudauth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// early is how long before they expire credentials are renewed.
const early = 225 * time.Second

// source fetches credentials. Both times are by the server's clock, and until is zero if they never expire.
type source[T any] func(ctx context.Context, now time.Time) (value T, until time.Time, err error)

// cache keeps credentials until they expire.
type cache[T any] struct {
	fetch        source[T]
	turn         chan struct{} // a lock that callers can stop waiting for
	value        T
	since, until time.Time
}

func cached[T any](fetch source[T]) *cache[T] {
	return &cache[T]{fetch: fetch, turn: make(chan struct{}, 1)}
}

func (c *cache[T]) get(ctx context.Context, now time.Time) (value T, err error) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return value, ctx.Err()
	}
	have := !c.since.IsZero() && c.since.Sub(now) < time.Minute // not if the clock has turned out to be ahead
	if have && (c.until.IsZero() || c.until.Sub(now) > early) {
		return c.value, nil
	}
	value, until, err := c.fetch(ctx, now)
	switch {
	case err == nil:
		c.value, c.since, c.until = value, now, until
	case have && c.until.After(now):
		return c.value, nil
	}
	return value, err
}

// headers signs requests with the headers that fetch returns.
func headers(fetch source[map[string]string]) backends.Sign {
	c := cached(fetch)
	return func(r *http.Request, _ []byte, now time.Time) error {
		all, err := c.get(r.Context(), now)
		for name, value := range all {
			r.Header.Set(name, value)
		}
		return err
	}
}

// local asks servers on this machine or near it, which are never behind a proxy.
var local = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// fetch returns the body of an answer with status 200. what names the server in errors. A POST sends the query as a form.
func fetch(ctx context.Context, c *http.Client, what, method, address string, header map[string]string) ([]byte, error) {
	form := ""
	if method == "POST" {
		address, form, _ = strings.Cut(address, "?")
	}
	r, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(form))
	if err != nil {
		return nil, err
	}
	if method == "POST" {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for name, value := range header {
		r.Header.Set(name, value)
	}
	a, err := c.Do(r)
	if err != nil {
		return nil, unanswered(ctx, what, err)
	}
	defer a.Body.Close()
	text, err := io.ReadAll(io.LimitReader(a.Body, 1<<20))
	if err != nil {
		return nil, unanswered(ctx, what, err)
	}
	if a.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answered %s", what, a.Status)
	}
	return text, nil
}

func unanswered(ctx context.Context, what string, err error) error {
	var u *url.Error
	if errors.As(err, &u) { // its text has the address, and that may have a secret
		err = u.Err
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%s does not answer in time: %w", what, ctx.Err())
	}
	return fmt.Errorf("%s does not answer: %w", what, err)
}

// fetchJSON is fetch for JSON. A GET goes to a metadata server, so it bypasses proxies.
func fetchJSON(ctx context.Context, what, method, address string, header map[string]string, into any) error {
	c := local
	if method == "POST" {
		c = http.DefaultClient
	}
	text, err := fetch(ctx, c, what, method, address, header)
	if err == nil && json.Unmarshal(text, into) != nil {
		err = fmt.Errorf("cannot parse the answer of %s", what)
	}
	return err
}
