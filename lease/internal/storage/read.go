package storage

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// View is a response from the store, together with its timing.
type View struct {
	Items          []backends.Item // the key's document, followed by the archive documents for the requested run id
	Extra          []backends.Item // the extra documents requested from Read
	Rules          backends.Item   // the store-wide pause rules; Name is empty if they were not requested
	carried        bool            // true if Rules comes from an earlier response than the key's document
	assumedNew     bool            // true if the key was assumed to be new instead of read; see ChangeNew
	decoded        *state.Document // the already decoded document, valid for one use; usually nil
	Now            time.Time       // the store's time at some point between sent and received
	sent, received time.Duration   // request and response times on the host's boot clock, which includes suspend
	Stale          bool            // true if the view is reused from an earlier operation and may be out of date
}

// Moment returns the store's time for v. If v is reused from an earlier operation, Moment adds the
// time that has passed since then, counting from the response for the lower bound and from the
// request for the upper bound.
func (c *Client) Moment(v View) state.Moment {
	early, late := v.Now, v.Now
	if v.Stale {
		now := boottime.Now()
		least, most := now-v.received, now-v.sent
		early, late = early.Add(least-state.Drift(least)), late.Add(most+state.Drift(most))
	}
	uncertainty := c.ClockUncertainty()
	at := state.Moment{Early: state.Micros(early.Add(-uncertainty)), Now: state.Micros(early), Late: state.Micros(late.Add(uncertainty))}
	if c.Can.Witness != nil {
		at.Died = c.Can.Witness.Ended
	}
	return at
}

// Now returns the store's clock.
func (c *Client) Now(ctx context.Context) (time.Time, error) {
	v, err := c.Load(ctx, KeyName("now"))
	if err != nil {
		return time.Time{}, c.Explain("read the clock", err)
	}
	return c.Moment(v).Now, nil
}

// MaxLoad is the maximum number of documents loaded in one request.
const MaxLoad = 256

// Load reads the named documents, using the caller's deadline. The view's time comes from the first
// response.
func (c *Client) Load(ctx context.Context, names ...string) (v View, err error) {
	if err := c.Ready(ctx); err != nil {
		return v, err
	}
	v.sent = boottime.Now()
	for first := 0; first < len(names); first += MaxLoad {
		items, now, err := c.Raw.Load(ctx, names[first:min(first+MaxLoad, len(names))]...)
		if err != nil {
			return v, err
		}
		if first == 0 {
			v.Now, v.received = now, boottime.Now()
		}
		v.Items = append(v.Items, items...)
	}
	return v, nil
}

// Timed returns a Reader that applies Timeouts.Request to each request.
func (c *Client) Timed() Reader { return c.Reader(MaxLoad, c.Timeouts.Request) }

// Reader returns a Reader that loads up to batch documents per request. If timeout is 0, only the
// caller's deadline applies.
func (c *Client) Reader(batch int, timeout time.Duration) Reader {
	return Reader{c: c, batch: batch, timeout: timeout}
}

// Read loads a key's document, the archive documents for runID if it is set, any extra documents,
// and the store-wide pause rules.
//
// The key's document must be read before the archive, so it is requested first. Cleanup copies a
// run id's state to the archive and then removes it from the key's document. If the archive were
// read first, both steps could happen between the two reads, and neither read would find the state.
//
// Which archive documents are needed depends on the store's time and the key's retention, which are
// known only from the response. To save a round trip, Read guesses from the host's clock, and
// repeats the whole request if the guess left out a document.
func (c *Client) Read(ctx context.Context, key, runID string, extra ...string) (View, error) {
	v, err := c.read(ctx, key, runID, append(slices.Clip(extra), PauseRulesName)...)
	if err == nil {
		v.Extra, v.Rules = v.Extra[:len(extra)], v.Extra[len(extra)]
		c.newKeys.note(key, v)
	}
	return v, err
}

// reread reads the key again, including the pause rules only if v included them.
func (c *Client) reread(ctx context.Context, key, runID string, v View) (View, error) {
	if v.Rules.Name == "" {
		return c.read(ctx, key, runID)
	}
	return c.Read(ctx, key, runID)
}

// read is like Read, but does not load the store-wide pause rules.
func (c *Client) read(ctx context.Context, key, runID string, extra ...string) (View, error) {
	var archives []string
	if runID != "" { // predict the archive names; the loop below verifies them
		now := time.Now().Add(time.Duration(c.skew.Load()))
		archives = ArchiveNames(key, runID, c.Retention.DoneAge, state.Moment{Early: now, Late: now})
	}

	for {
		v, err := c.Load(ctx, slices.Concat([]string{KeyName(key)}, archives, extra)...)
		if err != nil {
			return v, err
		}

		v.Items, v.Extra = v.Items[:1+len(archives)], v.Items[1+len(archives):]
		if runID == "" {
			return v, nil
		}

		c.skew.Store(int64(time.Until(v.Now)))
		needed := ArchiveNames(key, runID, max(c.Retention.DoneAge, doneAgeOf(v.Items[0].Data)), c.Moment(v))
		missing := slices.DeleteFunc(needed, func(name string) bool { return slices.Contains(archives, name) })
		if len(missing) == 0 {
			return v, nil
		}
		archives = append(archives, missing...)
	}
}

// doneAgeOf returns the retention period of run ids (DoneAge) from an encoded document. If the
// document is invalid, doneAgeOf returns 0 and leaves the error to a later call of Decode.
func doneAgeOf(data []byte) time.Duration {
	d, err := state.Decode("", data)
	if err != nil {
		return 0
	}
	return d.DoneAge
}

// Decode parses the key's document in v, and adds the store-wide pause rules and any archived state
// of runID.
func (c *Client) Decode(key, runID string, v View, at state.Moment) (*state.Document, error) {
	if v.decoded != nil {
		return v.decoded, nil
	}

	d, err := state.Decode(key, v.Items[0].Data)
	if err != nil {
		return nil, err
	}

	d.RulesUnread = v.Rules.Name == ""
	d.Rules, err = state.DecodePauseRules(v.Rules.Data)
	if err != nil || runID == "" {
		return d, err
	}

	k := d.AdoptRetention(c.Settings, at)
	if _, known := d.Runs[runID]; known || !d.Archived {
		return d, nil
	}

	for _, it := range v.Items[1:] {
		if runState, found := ArchivedRunState(it, runID); found && d.Retains(runState, k, at) {
			d.RestoreRunState(runID, runState)
		}
	}
	return d, nil
}

// ArchivedRunState extracts the state of a run id from an archive document; see ArchiveNames.
func ArchivedRunState(it backends.Item, id string) (runState state.RunState, found bool) {
	if it.Version == "" {
		return runState, false
	}

	if tick, ok := schedule.ParseTick(id); ok && Ticks.Has(it.Name) {
		return state.ParseTicks(it.Data).RunState(tick)
	}

	err := state.UnmarshalPreserving(string(it.Data), &runState)
	return runState, err == nil
}
