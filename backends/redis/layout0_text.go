package redis

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
)

// oldText is a parsed lease, pause or record of layout 0. The stored form is a line of
// space-separated fields, a line of JSON and, for a record, the reason.
type oldText struct {
	words []string
	rest  string

	RunID                    string `json:"run_id"`
	Holder, Host, Reason, ID string
	PID                      int
	Waited                   int64 `json:"waited_us"`
}

func parseOld(text string, words int) (t oldText, ok bool) {
	head, tail, _ := strings.Cut(text, "\n")
	who, rest, _ := strings.Cut(tail, "\n")
	t.words, t.rest = strings.Fields(head), rest

	err := json.Unmarshal([]byte(who), &t)
	return t, err == nil && len(t.words) == words
}

// oldKey parses the lease hash of a key. hash is empty if the hash does not exist.
func oldKey(name string, hash []string, now time.Time) (k layout0.Key, ok bool) {
	k.Name, ok = name, true
	for i := 0; i+1 < len(hash) && ok; i += 2 {
		switch field, value := hash[i], hash[i+1]; {
		case field == "lockrun":
			ok = value == "1"
		case field == "token":
			k.Token = layout0.Number(value)
		case field == "starts":
			k.Starts = int(layout0.Number(value))
		case field == "pause":
			k.Pause, ok = oldPause(value)
		case strings.TrimRight(field, "0123456789") == "s":
			var l layout0.Lease
			l, ok = oldLease(value, now)
			l.Slot = int(layout0.Number(field[1:]))
			k.Leases = append(k.Leases, l)
		}
	}
	return k, ok
}

// oldPause parses a pause, whose fields are "at until".
func oldPause(text string) (*layout0.Pause, bool) {
	t, ok := parseOld(text, 2)
	if !ok {
		return &layout0.Pause{}, false
	}
	return &layout0.Pause{By: t.Holder, Reason: t.Reason, At: layout0.Time(t.words[0]), Until: layout0.Time(t.words[1])}, true
}

// oldLease parses a lease, whose fields are "owner token attempt state acquired renewed expires
// hold round". The states are L (held), P (proposed to a quorum), R (released) and C (recorded as
// lost).
func oldLease(text string, now time.Time) (layout0.Lease, bool) {
	t, ok := parseOld(text, 9)
	if !ok {
		return layout0.Lease{}, false
	}

	w := t.words
	return layout0.Lease{
		Token: layout0.Number(w[1]), Attempt: int(layout0.Number(w[2])), RunID: t.RunID,
		Holder: t.Holder, Host: t.Host, PID: t.PID, Waited: layout0.Duration(t.Waited),
		At: layout0.Time(w[4]), Expires: layout0.Time(w[6]), Hold: layout0.Time(w[7]),
		Live: w[3] != "R" && now.Before(layout0.Time(w[6])), Recorded: w[3] != "L",
	}, true
}

// oldRecord parses a record, whose fields are "token slot attempt outcome started ended exit
// duration".
func oldRecord(key, text string) (layout0.Record, bool) {
	t, ok := parseOld(text, 8)
	if !ok {
		return layout0.Record{}, false
	}

	w := t.words
	r := backends.Record{
		Key: key, RunID: t.RunID, Holder: t.Holder, Host: t.Host, PID: t.PID, Waited: layout0.Duration(t.Waited),
		Token: layout0.Number(w[0]), Slot: layout0.Optional(w[1], 1), Attempt: int(layout0.Number(w[2])),
		Outcome: backends.Outcome(w[3]), Reason: t.rest, StartedAt: layout0.Time(w[4]), EndedAt: layout0.Time(w[5]),
		ExitCode: layout0.Optional(w[6], 1), Duration: layout0.Optional(w[7], time.Microsecond),
	}
	if len(t.rest) > 1 && t.rest[0] == 1 {
		r.Reason = backends.Request{}.Refused(oldRefusal(t.rest[1], t.rest[2:], r.EndedAt), r.EndedAt).Reason
	}
	return layout0.Record{Record: r, ID: t.ID}, true
}

// oldRefusal parses what blocked a run: a done-mark, a pause or a lease.
func oldRefusal(kind byte, text string, at time.Time) error {
	switch kind {
	case 'D':
		return &backends.DoneError{At: layout0.Micros(oldScore(text))}
	case 'P':
		p, _ := oldPause(text)
		return &backends.HeldError{Holder: p.By, Until: p.Until, Paused: true, Reason: p.Reason}
	}

	_, text, _ = strings.Cut(text, "\n")
	l, _ := oldLease(text, at)
	held := &backends.HeldError{Holder: l.Holder}
	switch {
	case kind == 'S':
		held.Reason = backends.SameRun
	case !l.Live:
		held.Reason = backends.MinimumHold
	}
	return held
}

// oldScore parses an integer score, which the server may have formatted with an exponent.
func oldScore(text string) int64 {
	score, _ := strconv.ParseFloat(text, 64)
	return int64(score)
}
