package quorum

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// cell is what a store keeps for a document. Ballots compare as text.
type cell struct {
	Promise, Accepted string
	Is                backends.Item
	at                string // the version of the cell itself
}

var errForeign = backends.Permanent("this prefix already holds data that was not written through a quorum URL", "use another prefix")

func parseCell(it backends.Item) (cell, error) {
	c := cell{Is: backends.Item{Name: it.Name}, at: it.Version}
	if c.at == "" {
		return c, nil
	}

	err := json.Unmarshal(it.Data, &c)
	if err != nil || c.Promise == "" {
		return c, errForeign
	}

	return c, nil
}

// reading is one store's answer to Load.
type reading struct {
	items []backends.Item
	now   time.Time
}

// mayHaveForgotten reports whether only some of the stores have a key's document. One of the others may have lost it,
// and then its newest version may be on a store that has not answered yet.
func mayHaveForgotten(answers map[int]reading) bool {
	have := 0
	for _, a := range answers {
		if !strings.HasPrefix(a.items[0].Name, "k/") {
			return false
		}
		if c, _ := parseCell(a.items[0]); c.Accepted != "" {
			have++
		}
	}

	return 0 < have && have < len(answers)
}

// read returns the cells of each name, by store.
func (q *Store) read(ctx context.Context, names ...string) (cells []map[int]cell, now time.Time, err error) {
	load := func(ctx context.Context, i int) (a reading, err error) {
		a.items, a.now, err = q.of[i].Load(ctx, names...)
		return a, err
	}
	wait := func(answers map[int]reading) time.Duration {
		low, high := q.bounds(answers)
		switch {
		case high.Sub(low) > maxSkew:
			return math.MaxInt64
		case mayHaveForgotten(answers):
			return longPatience
		}
		return patience
	}

	answers, err := gather(ctx, q, q.all, load, wait)
	if err != nil {
		return nil, now, err
	}

	cells = make([]map[int]cell, len(names))
	for i, a := range answers {
		for n, it := range a.items {
			c, err := parseCell(it)
			if err != nil {
				return nil, now, err
			}

			if cells[n] == nil {
				cells[n] = map[int]cell{}
			}
			cells[n][i] = c
		}
	}

	now, err = q.clock(answers)
	return cells, now, err
}

// write changes cells that nobody else has changed.
func (q *Store) write(ctx context.Context, cells map[int]cell, change func(c *cell)) (map[int]cell, error) {
	return each(ctx, q, slices.Collect(maps.Keys(cells)), func(ctx context.Context, i int) (cell, error) {
		c := cells[i]
		change(&c)
		text, err := json.Marshal(c)
		if err != nil {
			return c, err
		}
		is, _, err := q.of[i].Swap(ctx, c.Is.Name, c.at, text)
		c.at = is.Version
		return c, err
	})
}

// accept writes a proposal to the stores that have promised. Once it is agreed on, the others get it in the background.
func (q *Store) accept(ctx context.Context, promised map[int]cell, proposal cell) error {
	accepted, err := q.write(ctx, promised, func(c *cell) { c.Accepted, c.Is = proposal.Accepted, proposal.Is })
	if err != nil {
		return err
	}

	for i, b := range q.backlogs {
		_, has := accepted[i]
		b.note(proposal.Is.Name, &proposal, has)
	}

	return nil
}

// newest returns the document that was accepted last, and whether a majority has it. If so, no newer one has been agreed on.
func (q *Store) newest(cells map[int]cell) (is backends.Item, settled bool) {
	last, n := "", 0
	for _, c := range cells {
		if n == 0 || c.Accepted > last {
			is, last, n = c.Is, c.Accepted, 0
		}
		if c.Accepted == last {
			n++
		}
	}
	return is, n >= q.majority()
}

// ballot returns a ballot higher than those in cells. It follows the clock, so that it rises even if stores have lost their data.
func (q *Store) ballot(cells map[int]cell, now time.Time) string {
	count := now.UnixMicro()
	for _, c := range cells {
		var n int64
		_, _ = fmt.Sscanf(c.Promise, "%x", &n)
		count = max(count, n+1)
	}
	return fmt.Sprintf("%016x-%s", count, q.id)
}

// change lets f modify the current document, and returns what most stores have then. f returns false to keep the
// document, and may be called again with a newer one.
//
// First most stores promise to accept nothing older than this change. Then they accept it. It has to follow the newest document
// that any of them had accepted before the promise, since that may be one that others have agreed on.
func (q *Store) change(ctx context.Context, name string, f func(is *backends.Item) bool) (backends.Item, time.Time, error) {
	for try := 0; ; try++ {
		read, now, err := q.read(ctx, name)
		if err != nil {
			return backends.Item{}, now, err
		}
		is, settled := q.newest(read[0])
		if q.readOnly || settled && !f(&is) {
			return is, now, nil
		}
		ballot := q.ballot(read[0], now)
		cells, err := q.write(ctx, read[0], func(c *cell) { c.Promise = ballot })
		if err == nil {
			is, _ = q.newest(read[0]) // a store that was too slow to promise may know what the others have lost
			f(&is)

			err = q.accept(ctx, cells, cell{Promise: ballot, Accepted: ballot, Is: is})
			if err == nil {
				return is, now, nil
			}
		}
		if try > 0 && !errors.Is(err, backends.ErrConflict) { // else other stores may do
			return backends.Item{}, now, err
		}
		if !backends.Sleep(ctx, mathrand.N(time.Millisecond<<min(try, 8))) {
			return backends.Item{}, now, ctx.Err()
		}
	}
}

// Load asks each store for all documents at once, and settles those on which the stores do not agree. If that is the first
// one, it reads the others again, since they have to be read later.
func (q *Store) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	cells, now, err := q.read(ctx, names...)
	if err != nil {
		return nil, now, err
	}

	items := make([]backends.Item, len(names))
	var disputed []int
	settle := func(i int) (err error) {
		items[i], _, err = q.change(ctx, names[i], func(*backends.Item) bool { return false })
		return err
	}

	for i := range names {
		newest, settled := q.newest(cells[i])

		switch {
		case settled || q.readOnly:
			items[i] = newest
		case i > 0 || len(names) == 1:
			disputed = append(disputed, i)
		default:
			err = settle(0)
			if err == nil {
				cells, _, err = q.read(ctx, names...)
			}
		}
		if err != nil {
			return nil, now, err
		}
	}

	err = backends.Each(len(disputed), func(n int) error { return settle(disputed[n]) })
	return items, now, err
}

func (q *Store) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	mine := backends.Item{Name: name, Version: rand.Text(), Data: data}
	is, now, err := q.change(ctx, name, func(is *backends.Item) bool {
		if is.Version != version {
			return false
		}
		*is = mine
		return true
	})
	if err == nil && is.Version != mine.Version {
		err = backends.ErrConflict
	}
	return is, now, err
}

// Watch implements backends.Watcher. It looks again whenever a store reports a change, which may only be a promise.
func (q *Store) Watch(ctx context.Context, name, version string) error {
	for {
		cells, _, err := q.read(ctx, name)
		if err != nil {
			return err
		}
		if is, _ := q.newest(cells[0]); is.Version != version {
			return nil
		}
		one, cancel := context.WithCancel(ctx)
		woken := make(chan error, len(cells[0]))
		for i, c := range cells[0] {
			go func() { woken <- q.of[i].(backends.Watcher).Watch(one, name, c.at) }()
		}
		for n := len(cells[0]); n > 0; n-- {
			if err = <-woken; err == nil {
				break
			}
		}
		cancel()
		if err != nil || !backends.Sleep(ctx, 5*time.Millisecond) {
			return cmp.Or(ctx.Err(), err)
		}
	}
}
