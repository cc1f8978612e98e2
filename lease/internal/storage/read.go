package storage

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// View is what the store said, and when.
type View struct {
	Items          []backends.Item // the key's document first, and then what was archived about the run id asked for
	Extra          []backends.Item // what else Read was asked for
	Rules          backends.Item   // the pauses of many keys; without a name if they were not asked for
	carried        bool            // Rules are from an earlier answer than the key's document
	assumedNew     bool            // the key was not read, see ChangeNew
	decoded        *state.Document // the key's document, for one use; usually nil
	Now            time.Time       // the store's clock at some time between
	sent, received time.Duration   // these, by the host's clock that goes on while it is suspended
	Stale          bool            // it was said in answer to an earlier question, so others may have changed the document since
}

// Moment is the store's clock as it was with an answer. For a stale view it is the clock as it must be by now: at least
// the time since the answer came has passed, and at most the time since the request was sent.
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

// MaxLoad is how many documents are asked for at once.
const MaxLoad = 256

// Load reads documents, within the caller's deadline. The view has the store's clock as it was with the first one.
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

// Timed returns a reader with the usual timeout.
func (c *Client) Timed() Reader { return c.Reader(MaxLoad, c.Timeouts.Request) }

// Reader returns a reader that asks for batch documents at once. With timeout 0, only the caller's deadline counts.
func (c *Client) Reader(batch int, timeout time.Duration) Reader {
	return Reader{c: c, batch: batch, timeout: timeout}
}

// Read loads a key's document, with a run id what may have been archived about it, any extra documents, and the pauses
// of many keys.
//
// The order matters. A mark is archived before it leaves the key's document, and a store reads the first name first. So if
// the document lacks the mark, the archive that is read after it has the mark. The other way round, both could lack it.
//
// Which archives can have the mark depends on the store's clock and the key's retention, and both come with the answer.
// Read estimates them by the host's clock, which saves an exchange. If that missed a name, it loads everything again.
func (c *Client) Read(ctx context.Context, key, runID string, extra ...string) (View, error) {
	v, err := c.read(ctx, key, runID, append(slices.Clip(extra), PauseRulesName)...)
	if err == nil {
		v.Extra, v.Rules = v.Extra[:len(extra)], v.Extra[len(extra)]
		c.newKeys.note(key, v)
	}
	return v, err
}

// reread asks again for what a view has.
func (c *Client) reread(ctx context.Context, key, runID string, v View) (View, error) {
	if v.Rules.Name == "" {
		return c.read(ctx, key, runID)
	}
	return c.Read(ctx, key, runID)
}

// read is Read without the pauses of many keys.
func (c *Client) read(ctx context.Context, key, runID string, extra ...string) (View, error) {
	var archives []string
	if runID != "" { // an estimate, checked below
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

// doneAgeOf returns the DoneAge of a document. One that cannot be read is reported by Decode.
func doneAgeOf(data []byte) time.Duration {
	d, err := state.Decode("", data)
	if err != nil {
		return 0
	}
	return d.DoneAge
}

// Decode reads a key's document, and adds the pauses of many keys and what was archived about the run id.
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

// ArchivedRunState returns what one of the documents of ArchiveNames says about the run id.
func ArchivedRunState(it backends.Item, id string) (runState state.RunState, found bool) {
	if it.Version == "" {
		return runState, false
	}

	if tick, ok := state.TickOf(id); ok && Ticks.Has(it.Name) {
		return state.ParseTicks(it.Data).RunState(tick)
	}

	err := state.UnmarshalPreserving(string(it.Data), &runState)
	return runState, err == nil
}
