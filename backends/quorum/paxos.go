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
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// cell is the Paxos acceptor state that a member stores for one document: the promised ballot, the
// accepted ballot and the accepted value (Is). Ballots are compared as strings.
type cell struct {
	Promise, Accepted string
	Is                backends.Item
	version           string // the version of the cell in the member store
}

var errForeign = backends.Permanent("this prefix already holds data that was not written through a quorum URL",
	"use the same URL as the hosts that wrote the data, or move them all to another prefix by following "+manual.Move)

func parseCell(it backends.Item) (cell, error) {
	c := cell{Is: backends.Item{Name: it.Name}, version: it.Version}
	if c.version == "" {
		return c, nil
	}

	err := json.Unmarshal(it.Data, &c)
	if err != nil || c.Promise == "" {
		return c, errForeign
	}

	return c, nil
}

// reading is one member's response to Load.
type reading struct {
	items []backends.Item
	now   time.Time
}

// mayHaveForgotten reports whether only some of the responding members have a key's document. The
// others may have lost their data, in which case the newest version may be on a member that has not
// responded yet.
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

// read returns, for each name, the cells indexed by member.
func (q *Store) read(ctx context.Context, names ...string) (cells []map[int]cell, now time.Time, err error) {
	load := func(ctx context.Context, i int) (a reading, err error) {
		a.items, a.now, err = q.stores[i].Load(ctx, names...)
		return a, err
	}
	wait := func(answers map[int]reading) time.Duration {
		low, high := q.bounds(answers)
		switch {
		case high.Sub(low) > maxSkew:
			return math.MaxInt64
		case mayHaveForgotten(answers):
			return longStragglerWait
		}
		return stragglerWait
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

// write applies change to each cell with compare-and-swap, and returns the cells that were written.
// It fails unless they are a majority.
func (q *Store) write(ctx context.Context, cells map[int]cell, change func(c *cell)) (map[int]cell, error) {
	return each(ctx, q, slices.Collect(maps.Keys(cells)), func(ctx context.Context, i int) (cell, error) {
		c := cells[i]
		change(&c)
		text, err := json.Marshal(c)
		if err != nil {
			return c, err
		}
		is, _, err := q.stores[i].Swap(ctx, c.Is.Name, c.version, text)
		c.version = is.Version
		return c, err
	})
}

// accept writes proposal to the members that have promised its ballot. Once a majority has
// accepted, the other members receive the proposal in the background.
func (q *Store) accept(ctx context.Context, promised map[int]cell, proposal cell) error {
	accepted, err := q.write(ctx, promised, func(c *cell) { c.Accepted, c.Is = proposal.Accepted, proposal.Is })
	if err != nil {
		return err
	}

	for i, b := range q.backlogs {
		_, has := accepted[i]
		b.enqueue(proposal.Is.Name, &proposal, has)
	}

	return nil
}

// newest returns the document with the highest accepted ballot. settled reports whether a majority
// has that ballot, which proves that no newer document has been committed.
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

// ballot returns a ballot higher than any in cells. Ballots are based on the time so that they keep
// increasing even if members lose their data.
func (q *Store) ballot(cells map[int]cell, now time.Time) string {
	count := now.UnixMicro()
	for _, c := range cells {
		var n int64
		_, _ = fmt.Sscanf(c.Promise, "%x", &n)
		count = max(count, n+1)
	}
	return fmt.Sprintf("%016x-%s", count, q.id)
}

// change lets f modify the current document, and returns the document that a majority then has. f
// returns false to leave the document unchanged, and may be called again with a newer version.
//
// In the prepare phase, a majority promises not to accept a lower ballot. In the accept phase,
// those members store the proposal. The proposal must be based on the newest document that any of
// them accepted before promising, because that document may already be committed.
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
			// Include members that were too slow to promise: they may have data that the others
			// lost.
			is, _ = q.newest(read[0])
			f(&is)

			err = q.accept(ctx, cells, cell{Promise: ballot, Accepted: ballot, Is: is})
			if err == nil {
				return is, now, nil
			}
		}
		// Retry any error once, because a different majority may succeed.
		if try > 0 && !errors.Is(err, backends.ErrConflict) {
			return backends.Item{}, now, err
		}
		if !retry.Sleep(ctx, mathrand.N(time.Millisecond<<min(try, 8))) {
			return backends.Item{}, now, cmp.Or(ctx.Err(), context.DeadlineExceeded) // see retry.Sleep
		}
	}
}

// Load implements [backends.Store]. It reads all documents with one Load per member, and runs a
// Paxos round for each document on which no majority agrees. After such a round for the first
// document, it rereads the others, because they must not be read before the first.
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

	err = parallel.Each(len(disputed), func(n int) error { return settle(disputed[n]) })
	return items, now, err
}

// Swap implements [backends.Store].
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

// Watch implements [backends.Watcher]. It rereads the document whenever a member reports a change,
// because the change may be only a Paxos promise.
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
			go func() { woken <- q.stores[i].(backends.Watcher).Watch(one, name, c.version) }()
		}
		for n := len(cells[0]); n > 0; n-- {
			if err = <-woken; err == nil {
				break
			}
		}
		cancel()
		if err != nil || !retry.Sleep(ctx, 5*time.Millisecond) {
			return cmp.Or(retry.Ended(ctx), err)
		}
	}
}
