package observe

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// pingURL returns the ping URL, with a rid parameter if runs may overlap, so that Healthchecks can
// match each completion ping to its start ping. Healthchecks requires rid to be a lower-case UUID.
func pingURL(cfg *config.Config, rec backends.Record) string {
	runsInOutage := cfg.OnUnavailable == config.OnUnavailableRun || cfg.OnUnavailable == config.OnUnavailableFallback
	overlaps := cfg.Slots > 1 || cfg.OnLost == config.OnLostContinue || runsInOutage
	to, err := url.Parse(cfg.Ping)
	if !overlaps || err != nil || to.Query().Has("rid") {
		return cfg.Ping
	}

	id := sha256.Sum256([]byte(rec.Owner))
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // version and variant bits of a version 4 UUID

	rid := fmt.Sprintf("rid=%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
	to.RawQuery = strings.TrimPrefix(to.RawQuery+"&"+rid, "&")
	return to.String()
}

// ping posts a run record to base with path appended.
func ping(ctx context.Context, base, path string, record []byte) error {
	return request{method: http.MethodPost, contentType: "application/json", body: record}.send(ctx, base, path)
}

type request struct {
	method, contentType string
	body                []byte
}

// send sends the request to base with path appended. It retries until ctx ends, so the body may
// arrive twice, and ctx must have a deadline. The error names only the server, because the rest of
// the URL may be secret.
func (r request) send(ctx context.Context, base, path string) error {
	to, err := url.Parse(base)
	if err != nil {
		return errors.New("the URL is not valid")
	}
	if path != "" {
		to.Path, to.RawPath = strings.TrimRight(to.Path, "/")+path, strings.TrimRight(to.EscapedPath(), "/")+path
	}
	var last error
	for delay := 200 * time.Millisecond; ; delay = min(2*delay, 2*time.Second) {
		temporary, err := r.try(ctx, to)
		if last == nil || !errors.Is(err, context.DeadlineExceeded) { // prefer an earlier error to a timeout
			last = err
		}
		if !temporary || !retry.Sleep(ctx, delay) {
			return last
		}
	}
}

// try sends the request once. It uses only half of the remaining time, so that a dead connection
// leaves time for a retry.
func (r request) try(ctx context.Context, to *url.URL) (retry bool, err error) {
	deadline, _ := ctx.Deadline()
	ctx, cancel := context.WithTimeout(ctx, max(time.Until(deadline)/2, 50*time.Millisecond))
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, to.String(), bytes.NewReader(r.body))
	if err != nil {
		return false, errors.Unwrap(err) // omit the URL, which may be secret
	}
	req.Header.Set("Content-Type", r.contentType)
	req.Header.Set("User-Agent", "lockrun")
	server := to.Scheme + "://" + to.Host
	resp, err := newClient().Do(req)
	if err != nil {
		return true, unreachable(ctx, server, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 == 2 {
		defer time.AfterFunc(time.Second, cancel).Stop() // a stalled body must not delay lockrun's exit
		return false, r.rejection(server, resp)
	}
	return resp.StatusCode >= 500 || resp.StatusCode == http.StatusTooManyRequests, errors.New(server + " responded with " + resp.Status)
}

// rejection returns an error if resp shows, despite its 2xx status, that the request was not
// accepted. A ping may be redirected freely, because Healthchecks also accepts a GET.
func (r request) rejection(server string, resp *http.Response) error {
	head, _ := io.ReadAll(io.LimitReader(resp.Body, 512)) // on error, the status code suffices
	redirectedPush := r.method == http.MethodPut && resp.Request.Response != nil

	switch text := string(bytes.TrimSpace(head)); {
	case text == "OK (not found)", text == "OK (rate limited)": // hosted Healthchecks
		return fmt.Errorf("%s responded with %q, so it ignored the ping", server, text)
	case redirectedPush && (resp.Request.Method != r.method || strings.HasPrefix(http.DetectContentType(head), "text/html")):
		return fmt.Errorf("%s redirected the push to a page; set --pushgateway to a URL that needs no redirect", server)
	}
	return nil
}
