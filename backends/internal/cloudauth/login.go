package cloudauth

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

const (
	RenewEarly    = 225 * time.Second // how long before their expiry credentials are renewed
	renewInterval = 15 * time.Second  // between renewals, which may return the same credentials
	retryDelay    = time.Second       // after a fetch that failed or followed a rejection
	fetchLimit    = 30 * time.Second  // per fetch, unless the triggering request has more time
)

// Source fetches credentials and returns a function that signs requests with them. now and expiry
// are on the server's clock, and expiry is zero if unknown.
type Source func(ctx context.Context, now time.Time) (sign httpclient.Sign, expiry time.Time, err error)

// login implements httpclient.Login. It renews credentials in the background, so that a slow token
// service does not delay heartbeats.
type login struct {
	name   string
	source Source

	// usesExpired makes requests use expired credentials if a fetch fails.
	usesExpired bool

	mu     sync.Mutex
	sign   httpclient.Sign // nil until a fetch has succeeded
	expiry time.Time
	last   *fetch
	failed bool // the last fetch that ended has failed
}

// NewLogin returns a login that gets its credentials from source. name appears in messages, for
// example "the AWS login".
func NewLogin(name string, source Source) httpclient.Login { return &login{name: name, source: source} }

// NewLenientLogin is like [NewLogin], but keeps using expired credentials while it cannot fetch new
// ones, and so leaves it to the store to reject them.
func NewLenientLogin(name string, source Source) httpclient.Login {
	return &login{name: name, source: source, usesExpired: true}
}

// WithFile wraps l so that authentication errors name the credentials file. file returns that
// file's path, or "" if there is none.
func WithFile(l httpclient.Login, file func() string) httpclient.Login {
	return fromFile{Login: l, file: file}
}

type fromFile struct {
	httpclient.Login
	file func() string
}

// File returns the credentials file. httpclient.HTTP calls it through an optional interface.
func (f fromFile) File() string { return f.file() }

// fetch is one call of a Source, shared by all requests that need its result.
type fetch struct {
	afterRefusal bool
	trace        dial.Trace
	cancel       context.CancelFunc
	done         chan struct{}
	ended        time.Time // zero while it runs
	err          error
}

// recent reports whether f is still running or ended less than d ago.
func (f *fetch) recent(d time.Duration) bool {
	return f != nil && (f.ended.IsZero() || time.Since(f.ended) < d)
}

func (l *login) Sign(r *http.Request, body []byte, now time.Time) error {
	var err error
	if needed := l.renewIfDue(r.Context(), now); needed != nil {
		err = l.await(r.Context(), needed)
	}

	l.mu.Lock()
	sign, fallsBack := l.sign, l.fallsBack()
	l.mu.Unlock()

	if err != nil && !fallsBack {
		return err
	}

	return sign(r, body, now)
}

// fallsBack reports whether requests should use the old credentials even if those have expired. The
// caller must hold mu.
func (l *login) fallsBack() bool { return l.usesExpired && l.sign != nil && l.failed }

// renewIfDue starts a fetch if the credentials are missing or about to expire. It returns the fetch
// to wait for, or nil if the current credentials can be used.
func (l *login) renewIfDue(ctx context.Context, now time.Time) *fetch {
	l.mu.Lock()
	defer l.mu.Unlock()

	expires := !l.expiry.IsZero()
	if l.sign == nil || expires && !l.expiry.After(now) && !l.fallsBack() {
		if !l.last.recent(retryDelay) {
			l.start(ctx, now)
		}
		return l.last
	}

	if expires && l.expiry.Sub(now) < RenewEarly && !l.last.recent(renewInterval) {
		l.start(ctx, now)
	}

	return nil
}

func (l *login) Refresh(ctx context.Context, now time.Time) error {
	l.mu.Lock()
	delay := time.Duration(0)
	if l.last != nil && l.last.afterRefusal {
		delay = retryDelay
	}
	if !l.last.recent(delay) {
		l.start(ctx, now)
		l.last.afterRefusal = true
	}
	f := l.last
	l.mu.Unlock()

	return l.await(ctx, f)
}

// start begins a fetch that outlives the request, so that a retry can use its result. The caller
// must hold mu.
func (l *login) start(request context.Context, now time.Time) {
	limit := fetchLimit
	if deadline, ok := request.Deadline(); ok {
		limit = max(limit, time.Until(deadline))
	}

	ctx, cancel := context.WithTimeout(context.Background(), limit)
	f := &fetch{cancel: cancel, done: make(chan struct{})}
	l.last = f

	go func() {
		defer close(f.done)
		defer cancel()

		sign, expiry, err := l.source(f.trace.Context(ctx), now)
		if err != nil && ctx.Err() != nil {
			err = l.tooSlow(ctx, f)
		}

		l.mu.Lock()
		defer l.mu.Unlock()

		f.ended, f.err, l.failed = time.Now(), err, err != nil
		if err == nil {
			l.sign, l.expiry = sign, expiry
		}
	}()
}

func (l *login) await(ctx context.Context, f *fetch) error {
	select {
	case <-f.done:
		return f.err
	case <-ctx.Done():
		return l.tooSlow(ctx, f)
	}
}

func (l *login) tooSlow(ctx context.Context, f *fetch) error {
	if err := f.trace.Attribute(ctx, ctx.Err()); dial.FailedAt(dial.Lookup, err) {
		return neterror.Unreachable(ctx, l.name, err)
	}

	return &backends.Error{
		Err:    reword.Wrap(l.name+" did not finish in time", ctx.Err()),
		Remedy: "check that this host has credentials and can fetch them, or raise --backend-timeout",
	}
}

// Close cancels any fetch and waits briefly, so that a stuck credential program is killed before
// lockrun exits.
func (l *login) Close() {
	l.mu.Lock()
	f := l.last
	l.mu.Unlock()
	if f == nil {
		return
	}

	f.cancel()
	select {
	case <-f.done:
	case <-time.After(100 * time.Millisecond):
	}
}

// WithHeaders returns a signer that sets the given headers, except those with empty values.
func WithHeaders(headers map[string]string) httpclient.Sign {
	return func(r *http.Request, _ []byte, _ time.Time) error {
		for name, value := range headers {
			if value != "" {
				r.Header.Set(name, value)
			}
		}

		return nil
	}
}

// ByServerClock converts expiry from the local clock to the server's clock, whose current time is
// now.
func ByServerClock(expiry, now time.Time) time.Time {
	if expiry.IsZero() {
		return expiry
	}

	return now.Add(time.Until(expiry))
}
