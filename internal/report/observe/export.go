package observe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/ui"
)

// This file exports a span to a collector over OTLP/HTTP.

const (
	// exportTimeout keeps the delay caused by a dead collector under two seconds, because lockrun
	// waits for the export before it exits.
	exportTimeout = 1900 * time.Millisecond

	exportTries     = 4
	tracesPath      = "/v1/traces"
	protobuf        = "application/x-protobuf"
	maxResponseSize = 64 << 10
)

// retryable lists the only HTTP status codes after which OTLP allows a retry.
var retryable = []int{http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// collector is an OTLP/HTTP endpoint. Its errors name only the server, because the rest of the URL
// may be secret.
type collector struct {
	url     *url.URL
	header  http.Header   // may contain credentials
	timeout time.Duration // covers all attempts together
}

// temporaryError is a failure that may be retried.
type temporaryError struct {
	error
	retryAfter time.Duration // from the Retry-After header; 0 if absent
}

// newCollector returns the collector at endpoint. It appends tracesPath only if the URL has no
// path.
func newCollector(endpoint string, header http.Header) (collector, error) {
	to, err := url.Parse(endpoint)
	if err != nil {
		return collector{}, errors.New("the URL is not valid")
	}

	if strings.Trim(to.Path, "/") == "" {
		to.Path, to.RawPath = tracesPath, ""
	}
	return collector{url: to, header: header, timeout: exportTimeout}, nil
}

func (c collector) String() string { return c.url.Scheme + "://" + c.url.Host }

// export sends an encoded ExportTraceServiceRequest, and retries temporary failures. It gives up
// immediately if the next retry would start after the deadline.
func (c collector) export(ctx context.Context, body []byte) error {
	// Bypassing an unresponsive name server takes longer than c.timeout, so only ctx limits the
	// first lookup. Errors other than a timeout are left to the retries below.
	if err := prefetch(ctx, c.url); dial.IsTimeout(err) {
		return unreachable(ctx, c.String(), err)
	}

	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()

	delays := backoff.Delays{First: 200 * time.Millisecond, Most: time.Second}
	for try := 1; ; try++ {
		err := c.post(ctx, body)

		temporary, isTemporary := errors.AsType[temporaryError](err)
		if !isTemporary || try == exportTries {
			return err
		}

		delay := max(temporary.retryAfter, delays.Next())
		if delay >= time.Until(deadline) || !retry.Sleep(ctx, delay) {
			return err
		}
	}
}

func (c collector) post(ctx context.Context, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url.String(), bytes.NewReader(body))
	if err != nil {
		return errors.Unwrap(err) // omit the URL, which may be secret
	}
	maps.Copy(req.Header, c.header)
	req.Header.Set("Content-Type", protobuf)
	req.Header.Set("User-Agent", "lockrun")

	client := newClient()
	client.CheckRedirect = c.checkRedirect

	resp, err := client.Do(req)
	if err != nil {
		return temporaryError{error: unreachable(ctx, c.String(), err)}
	}
	defer resp.Body.Close()

	return c.checkResponse(resp)
}

// checkRedirect follows only redirects that preserve the POST, because the success of a GET would
// not mean that the span was accepted. It follows none if there are custom headers, so that
// credentials are never forwarded.
func (c collector) checkRedirect(next *http.Request, earlier []*http.Request) error {
	const maxRedirects = 5

	if next.Method != http.MethodPost || len(c.header) > 0 || len(earlier) > maxRedirects {
		return http.ErrUseLastResponse
	}
	return nil
}

// checkResponse returns nil if the collector accepted the span.
func (c collector) checkResponse(resp *http.Response) error {
	kind := resp.Header.Get("Content-Type")

	var body []byte
	if strings.HasPrefix(kind, protobuf) {
		body, _ = io.ReadAll(io.LimitReader(resp.Body, maxResponseSize)) // on error, the status code suffices
	}

	if resp.StatusCode/100 != 2 {
		return c.failure(resp, decodeStatus(body))
	}
	if strings.HasPrefix(kind, "text/html") {
		return fmt.Errorf("%s responded with a web page; use the URL of an OTLP/HTTP receiver, usually on port 4318", c)
	}
	if rejected, why := decodePartialSuccess(body); rejected {
		return fmt.Errorf("%s rejected the span%s", c, c.quote(why))
	}
	return nil
}

func (c collector) failure(resp *http.Response, why string) error {
	err := fmt.Errorf("%s responded with %s%s", c, resp.Status, c.quote(why))

	switch status := resp.StatusCode; {
	case slices.Contains(retryable, status):
		return temporaryError{error: err, retryAfter: retryAfter(resp.Header)}
	case status/100 == 3:
		return fmt.Errorf("%w; set --trace to the target of the redirect", err)
	case status != http.StatusNotFound && status != http.StatusMethodNotAllowed:
		return err
	case strings.HasSuffix(c.url.Path, tracesPath):
		return fmt.Errorf("%w for %s; use the URL of an OTLP/HTTP receiver, usually on port 4318", err, tracesPath)
	}
	return fmt.Errorf("%w; lockrun does not modify a URL that already has a path, so append %s yourself", err, tracesPath)
}

// quote formats the collector's explanation as a suffix for an error message, masking any
// credentials that the collector echoed.
func (c collector) quote(why string) string {
	if why == "" {
		return ""
	}

	for _, values := range c.header {
		for word := range strings.FieldsSeq(strings.Join(values, " ")) {
			why = strings.ReplaceAll(why, word, "xxxxx")
		}
	}
	return fmt.Sprintf(" (%.200s)", ui.OneLine(why))
}

// retryAfter parses the Retry-After header, which contains either seconds or a date. It returns 0
// if the header is missing or invalid.
func retryAfter(header http.Header) time.Duration {
	value := header.Get("Retry-After")

	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(seconds) * time.Second
	}
	if date, err := http.ParseTime(value); err == nil {
		return time.Until(date)
	}
	return 0
}
