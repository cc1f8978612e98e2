package observe

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/report/metrics"
	"github.com/lockrun/lockrun/internal/sys/home"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// Measured adds a finished run to --metrics-file, and pushes the totals of its key to
// --pushgateway, both in the background. defaultStore is the path of the embedded store, or "".
// Without --metrics-file, the totals are kept in that store's directory.
func (o *Observers) Measured(rec backends.Record, m metrics.Measures, defaultStore string) {
	if o.cfg.MetricsFile == "" && o.cfg.Pushgateway == "" {
		return
	}

	o.measured = o.start(o.ctx, "metrics", func(ctx context.Context) error {
		var file totalsFile
		err := bounded(ctx, func() (err error) {
			file, err = o.totalsFile(defaultStore)
			if err != nil {
				return err
			}
			return file.update(ctx, func(t *metrics.Totals) { t.Count(rec, m) })
		})
		if err != nil {
			return fmt.Errorf("cannot record this run: %w", err)
		}
		if o.cfg.Pushgateway == "" {
			return nil
		}

		err = bounded(ctx, func() error { return push(ctx, o.cfg.Pushgateway, file, rec) })
		if err != nil {
			return fmt.Errorf("cannot push to the Pushgateway (this run's metrics are saved for the next push): %w", err)
		}
		return nil
	})
}

// totalsFile returns the file that accumulates the totals. --pushgateway needs one too, because a
// Pushgateway does not aggregate values.
func (o *Observers) totalsFile(defaultStore string) (totalsFile, error) {
	if o.cfg.MetricsFile != "" {
		return findTotals(o.cfg.MetricsFile)
	}
	if defaultStore == "" {
		return totalsFile{}, errors.New("there is no directory in which to store the Pushgateway counters; set HOME, or add --metrics-file")
	}

	dir := filepath.Dir(defaultStore)
	if err := home.CreateDir(dir); err != nil {
		return totalsFile{}, fmt.Errorf("cannot create a directory for the Pushgateway counters: %w; use --metrics-file to store them elsewhere", err)
	}
	return findTotals(filepath.Join(dir, "pushed.prom"))
}

// push sends the totals of rec's key. A file lock serialises the pushes of a host, because if
// smaller totals arrived after larger ones, Prometheus would see a counter reset and count
// everything again.
func push(ctx context.Context, gateway string, file totalsFile, rec backends.Record) error {
	turn, err := file.lock("turn")
	if err != nil {
		return err
	}
	defer turn.Close()

	t, err := file.read()
	if err != nil {
		return err
	}

	group := "/metrics/job/lockrun" + groupLabel("key", rec.Key) + groupLabel("instance", rec.Host)
	r := request{method: http.MethodPut, contentType: "text/plain; version=0.0.4", body: t.TextOf(rec.Key)}
	return r.send(ctx, gateway, group)
}

// groupLabel formats a grouping label as part of a Pushgateway URL path. Any value but a plain name
// is base64-encoded, because proxies normalise paths.
func groupLabel(name, value string) string {
	if value == "" {
		return "/" + name + "@base64/="
	}

	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	if strings.Trim(value, plain) == "" && strings.Trim(value, ".") != "" {
		return "/" + name + "/" + value
	}
	return "/" + name + "@base64/" + base64.RawURLEncoding.EncodeToString([]byte(value))
}

var errTooSlow = errors.New("exceeded --hook-timeout; another run has locked the metrics file, or the disk is not responding")

// bounded calls do, and stops waiting for it shortly after ctx ends, because a file lock or a file
// system can block indefinitely.
func bounded(ctx context.Context, do func() error) error {
	var err error
	done := inBackground(func() {
		defer panics.Catch(func(bug error) { err = bug })
		err = do()
	})

	select {
	case <-done:
	case <-ctx.Done():
		if !closedWithin(done, 100*time.Millisecond) { // prefer do's own, more specific error
			return errTooSlow
		}
	}
	return err
}
