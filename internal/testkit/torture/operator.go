package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease"
)

// operate runs random operator commands until the trial ends, even during faults. One command in
// six is forget, one is prune, and the rest read the history. None of them excuses an overlap or a
// decreasing token.
func (g *game) operate(r *rand.Rand) {
	for g.rest(between(r, 0, g.leisure)) {
		key := g.someKey(r)

		switch r.IntN(6) {
		case 0:
			g.during(window{fault: "forget", key: key, dropsHistory: true, dropsMarks: true}, func() { g.order("forget", key) })
		case 1:
			g.during(window{fault: "prune", key: key, dropsHistory: true}, func() { g.order("prune", "--idle", "1ms", "--prefix", key) })
		default:
			g.readHistory(key, "-n", "10") // read often, because a wrong record may be transient
		}
	}
}

// runCommand runs a lockrun subcommand. It tolerates a refusal (exit code 1) and an unavailable
// store (69), and reports any other failure as a violation.
func (g *game) order(args ...string) (stdout []byte, ok bool) {
	cmd := g.command(append(args, "--backend-timeout", g.timeout.String())...)
	stdout, err := cmd.Output()

	if code := cmd.ProcessState.ExitCode(); code != 0 && code != 1 && code != 69 {
		g.violated(ruleWorks, fmt.Sprintf("lockrun %v: %v", args, err))
	}
	return stdout, err == nil
}

// readHistory saves the output of lockrun history for the checker, and reports whether the command
// succeeded.
func (g *game) readHistory(args ...string) bool {
	askedAt := boottime.Now()
	out, ok := g.order(append([]string{"history", "--json"}, args...)...)

	g.mu.Lock()
	defer g.mu.Unlock()

	for line := range bytes.Lines(out) {
		var record backends.Record
		if err := json.Unmarshal(line, &record); err != nil {
			g.found = append(g.found, violation{ruleHistory, fmt.Sprintf("%v in %q", err, line)})
		}
		g.history = append(g.history, shown{record, askedAt})
	}
	return ok
}

// commonFaults returns the faults that do not depend on the kind of store.
func (g *game) commonFaults(open backends.OpenFunc) []fault {
	faults := []fault{{name: "one entry deleted", forgets: true, oneKey: true, do: func(b *blow) { g.deleteEntry(open, b) }}}
	if len(g.arena.cuts) > 0 {
		faults = append(faults, fault{name: "long outage", do: g.releaseIntoOutage})
	}

	return faults
}

// deleteEntry deletes a key's document, or one of its queue entries, directly in the store. It
// ignores failed requests.
func (g *game) deleteEntry(open backends.OpenFunc, b *blow) {
	u, err := backends.ParseURL(g.arena.url)
	if err != nil {
		g.t.Fatalf("%v", err)
	}
	store, err := open(u, backends.Options{Timeout: g.timeout})
	if err != nil {
		g.t.Fatalf("%v", err)
	}
	defer store.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	names, _ := store.List(ctx, "q/"+b.key+"/")
	names = append(names, lease.KeyName(b.key))
	_ = store.Delete(ctx, names[b.IntN(len(names))])
}

// releaseIntoOutage lets a job succeed while the store is down, and then starts another run with
// the same run id.
func (g *game) releaseIntoOutage(b *blow) {
	p := plan{key: fmt.Sprint("outage-", b.Uint64()), runID: "once", slots: 1, ttl: 2 * time.Minute, mode: "plain", work: 300 * time.Millisecond}
	again := p

	p.harm = harm{kind: outageAtRelease, length: backends.DefaultTimeout + time.Second}
	g.contend(p)
	g.contend(again)
}
