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
)

// operate runs random operator commands until the trial ends, even during faults. One command in
// six is forget, one is prune, and the rest read the history. None of them excuses an overlap or a
// decreasing token.
func (tr *trial) operate(r *rand.Rand) {
	for tr.sleep(between(r, 0, tr.operatorDelay)) {
		key := tr.someKey(r)

		switch r.IntN(6) {
		case 0:
			tr.recordWindow(window{fault: "forget", key: key, dropsHistory: true, dropsMarks: true}, func() { tr.runCommand("forget", key) })
		case 1:
			tr.recordWindow(window{fault: "prune", key: key, dropsHistory: true}, func() { tr.runCommand("prune", "--idle", "1ms", "--prefix", key) })
		default:
			tr.readHistory(key, "-n", "10") // read often, because a wrong record may be transient
		}
	}
}

// runCommand runs a lockrun subcommand. It tolerates a refusal (exit code 1) and an unavailable
// store (69), and reports any other failure as a violation.
func (tr *trial) runCommand(args ...string) (stdout []byte, ok bool) {
	cmd := tr.command(append(args, "--backend-timeout", tr.timeout.String())...)
	stdout, err := cmd.Output()

	if code := cmd.ProcessState.ExitCode(); code != 0 && code != 1 && code != 69 {
		tr.violated(ruleWorks, fmt.Sprintf("lockrun %v: %v", args, err))
	}
	return stdout, err == nil
}

// readHistory saves the output of lockrun history for the checker, and reports whether the command
// succeeded.
func (tr *trial) readHistory(args ...string) bool {
	requestedAt := boottime.Now()
	out, ok := tr.runCommand(append([]string{"history", "--json"}, args...)...)

	tr.mu.Lock()
	defer tr.mu.Unlock()

	for line := range bytes.Lines(out) {
		var record backends.Record
		if err := json.Unmarshal(line, &record); err != nil {
			tr.found = append(tr.found, violation{ruleHistory, fmt.Sprintf("%v in %q", err, line)})
		}
		tr.history = append(tr.history, historyRecord{record, requestedAt})
	}
	return ok
}

// commonFaults returns the faults that do not depend on the kind of store.
func (tr *trial) commonFaults(open backends.OpenFunc) []fault {
	faults := []fault{{name: "one entry deleted", losesData: true, oneKey: true, do: func(inj *injection) { tr.deleteEntry(open, inj) }}}
	if len(tr.cluster.cuts) > 0 {
		faults = append(faults, fault{name: "long outage", do: tr.releaseIntoOutage})
	}

	return faults
}

// deleteEntry deletes a key's document, or one of its queue entries, directly in the store. It
// ignores failed requests.
func (tr *trial) deleteEntry(open backends.OpenFunc, inj *injection) {
	u, err := backends.ParseURL(tr.cluster.url)
	if err != nil {
		tr.t.Fatalf("%v", err)
	}
	store, err := open(u, backends.Options{Timeout: tr.timeout})
	if err != nil {
		tr.t.Fatalf("%v", err)
	}
	defer store.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	names, _ := store.List(ctx, "q/"+inj.key+"/")
	names = append(names, "k/"+inj.key)
	_ = store.Delete(ctx, names[inj.IntN(len(names))])
}

// releaseIntoOutage lets a job succeed while the store is down, and then starts another run with
// the same run id.
func (tr *trial) releaseIntoOutage(inj *injection) {
	p := plan{key: fmt.Sprint("outage-", inj.Uint64()), runID: "once", slots: 1, ttl: 2 * time.Minute, mode: "plain", work: 300 * time.Millisecond}
	again := p

	p.fault = runFault{kind: outageAtRelease, length: backends.DefaultTimeout + time.Second}
	tr.contend(p)
	tr.contend(again)
}
