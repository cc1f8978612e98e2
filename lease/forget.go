package lease

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A key is forgotten in three steps. One write leaves a minimal document, which says that all before it is void. Then the
// key's other documents are deleted. Last the minimal one goes, if no run has changed it and the store can check that.

// forgetting is when a key was last forgotten. If it gets lost, some old records and done-marks may count again.
type forgetting struct {
	Rev     int64     `json:"rev"`
	At      time.Time `json:"at"`
	unknown unknown
}

func (f forgetting) covers(mark run) bool { return f.Rev > 0 && mark.Rev <= f.Rev }

// forgotten reports whether this is such a minimal document.
func (d *document) forgotten() bool { return d.Rev > 0 && d.Rev == d.Forgot.Rev }

// gone reports whether the store knows nothing about the key.
func (d *document) gone() bool { return d.Rev == 0 || d.forgotten() }

// forget keeps only the counters. It skips a page, which a run may still be writing.
func (d *document) forget(at moment) {
	*d = document{
		Format: format,
		Did:    "forgotten",
		Key:    d.Key,
		Rev:    d.Rev,
		Token:  d.Token,
		Layout: layoutNote{Checked: d.Layout.Checked},
		Log:    runLog{First: d.Log.Next + 1, Next: d.Log.Next + 1},
		Forgot: forgetting{Rev: d.nextRev(at), At: at.early},
	}
}

// foundingTime is how long a token for a new document stays good.
const foundingTime = time.Second

// outdated reports whether the write that created a document took so long that its token must not be used. Meanwhile
// another run may have got a higher one, and the key may have been removed again.
func outdated(decided, now time.Time) bool { return now.Sub(decided) > foundingTime }

// untilRemovable is how long the document has to stay. After that the clock alone gives higher tokens and revisions, and
// any lower token is outdated.
func (d *document) untilRemovable(at moment) time.Duration {
	blur := at.now.Sub(at.early)
	safe := latest(time.UnixMicro(d.Token).Add(foundingTime), time.UnixMicro(d.Rev)).Add(blur + time.Millisecond)
	return safe.Sub(at.early)
}

// Forget implements backends.Cleaner.
func (b *backend) Forget(ctx context.Context, key string, progress func(backends.Pruned)) error {
	if err := backends.CheckKey(key); err != nil {
		return err
	}

	known, err := b.void(ctx, key)
	if err == nil { // an unknown key may be left from a Forget that was interrupted
		p := &pruner{b: b, PruneOptions: backends.PruneOptions{Progress: progress}}
		err = p.cleanFolders(ctx, escape(key)+"/")
	}
	if err == nil {
		err = b.removeForgotten(ctx, []string{KeyName(key)})
	}

	if err == nil && !known {
		return backends.ErrNotHeld
	}
	return b.fail("forget a key", err)
}

// void takes the first step.
func (b *backend) void(ctx context.Context, key string) (known bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()

	err = b.operate(ctx, key, func(d *document, at moment) error {
		if d.gone() {
			return errSame
		}

		known = true
		d.Pause = nil
		if err := b.refusal(ctx, d, backends.Request{Key: key, Slots: 1}, nil, at); err != nil {
			return err
		}

		d.forget(at)
		return nil
	})
	return known, err
}

// removeForgotten takes the last step for those of the keys' documents that are minimal. One with a token from a clock
// that was far ahead stays.
func (b *backend) removeForgotten(ctx context.Context, names []string) error {
	if _, ok := b.store.(backends.Remover); !ok {
		return nil
	}

	v, err := b.fetch(ctx, names...)
	if err != nil {
		return err
	}

	var minimal []backends.Item
	var wait time.Duration
	for _, it := range v.items {
		d, err := decode("", it.Data)
		if err != nil || !d.forgotten() {
			continue
		}
		if left := d.untilRemovable(b.moment(v)); left < 5*time.Second {
			minimal = append(minimal, it)
			wait = max(wait, left)
		}
	}

	if !backends.Sleep(ctx, wait+Drift(wait)) {
		return ctx.Err()
	}

	return backends.Each(len(minimal), func(i int) error {
		err := b.removeIfSame(ctx, minimal[i])
		if errors.Is(err, errors.ErrUnsupported) {
			return nil
		}
		return ignoreConflict(err)
	})
}

// ForgetRun implements backends.Cleaner. It blanks the mark in the archives, and then in the key's document. If that has
// changed meanwhile, it starts again.
func (b *backend) ForgetRun(ctx context.Context, key, runID string) error {
	if err := backends.CheckKey(key); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, 4*b.timeout)
	defer cancel()

	done := false
	err := b.change(ctx, key, runID, false, func(d *document, at moment) error {
		r := backends.Request{Key: key, RunID: runID, Rerun: true}
		if err := cmp.Or(d.runRefusal(r, at), b.restoreCopied(ctx, d, r, at)); err != nil {
			return err
		}

		done = done || !d.Runs[runID].Done.IsZero()
		if !done || d.gone() {
			return backends.ErrNotHeld
		}

		blank := run{Rev: d.nextRev(at), At: at.now}
		d.setMark(runID, blank)
		d.Did = "a done-mark was forgotten"

		names := markNames(key, runID, d.keep(b.settings).DoneAge, at)
		return backends.Each(len(names), func(i int) error { return b.unarchive(ctx, names[i], runID, blank) })
	})
	return b.fail("forget a run", err)
}

// unarchive takes a run id out of one of the documents of markNames.
func (b *backend) unarchive(ctx context.Context, name, id string, blank run) error {
	return b.edit(ctx, name, func(it backends.Item) ([]byte, error) {
		if _, found := archivedMark(it, id); !found {
			return it.Data, nil
		}
		if !strings.HasPrefix(name, "t/") {
			return marshal(blank), nil
		}

		tick, _ := tickOf(id)
		lines, date := parseTicks(it.Data), tick.Format(time.DateOnly)
		day := parseDay(lines[date])
		*day.state(tick) = noTick
		lines[date] = day.encode()
		return lines.encode(), nil
	})
}
