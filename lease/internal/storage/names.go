package storage

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// Kind is a kind of document. Its value is the folder in which all of them are.
type Kind string

// The kinds, and how their names go on. KEY is escaped. No name is longer than 850 bytes, since object stores allow 1024.
const (
	Keys            Kind = "k/" // KEY: the state of a key, see state.Document
	Rosters         Kind = "a/" // KEY/hosts: who takes part in a job; KEY/turn: see RosterTurnName
	Stops           Kind = "c/" // KEY/TOKEN: a request to stop
	Pages           Kind = "h/" // KEY/N: a page of older records
	Snapshots       Kind = "l/" // KEY/TOKEN: the output snapshot of a run with --live-output
	Outputs         Kind = "o/" // KEY/TIME-TOKEN: what a run printed
	QueueEntries    Kind = "q/" // KEY/TICKET-OWNER: a place in the queue
	RunStates       Kind = "r/" // KEY/PERIOD/HASH: the archived mark of a run id
	Refusals        Kind = "s/" // KEY/TIME-OWNER: a refusal, or a pack of them
	Ticks           Kind = "t/" // KEY/N: the archived marks of ticks, as ranges
	OldQueueEntries Kind = "w/" // KEY/TIME-OWNER: a waiting run of an older release
	Migrations      Kind = "m/" // what a migration has done; these belong to no key
)

// PauseRulesName is the one document with the pauses of many keys, see state.PauseRules.
const PauseRulesName = "p/all"

// Has reports whether a name, or the beginning of one, is of this kind.
func (k Kind) Has(name string) bool { return strings.HasPrefix(name, string(k)) }

// Folder begins the names of one key's documents.
func (k Kind) Dir(key string) string { return k.Prefix(key) + "/" }

// Prefix begins the names of the documents of all keys that begin with prefix.
func (k Kind) Prefix(prefix string) string { return string(k) + escape(prefix) }

// KeyName is the name of a key's document.
func KeyName(key string) string { return Keys.Prefix(key) }

// RosterName is the name of a key's roster.
func RosterName(key string) string { return Rosters.Dir(key) + "hosts" }

// RosterTurnName is the name of the document with the last tick at which a refused host has updated the key's roster.
func RosterTurnName(key string) string { return Rosters.Dir(key) + "turn" }

// StopName is the name of the request to stop the holder of a token.
func StopName(key string, token int64) string {
	return Stops.Dir(key) + strconv.FormatInt(token, 10)
}

// SnapshotName is the name of the output snapshot of the run with this token.
func SnapshotName(key string, token int64) string {
	return Snapshots.Dir(key) + strconv.FormatInt(token, 10)
}

// PageName is the name of page n of a key's records.
func PageName(key string, n int) string { return Pages.Dir(key) + strconv.Itoa(n) }

// PageNames are the names of all pages of a key, the oldest first.
func PageNames(d *state.Document) []string { return PageRange(d.Key, d.Log.First, d.Log.Next) }

// PageRange are the names of the pages from first to just before end.
func PageRange(key string, first, end int) (names []string) {
	for n := first; n < end; n++ {
		names = append(names, PageName(key, n))
	}
	return names
}

// TimeName begins the last part of the names of refusals and outputs, so that their order is that of time.
func TimeName(t time.Time) string { return fmt.Sprintf("%012x", t.UnixMilli()) }

// RefusalName is the name of a refusal. id tells it from others of the same millisecond.
func RefusalName(key string, at time.Time, id string) string {
	return Refusals.Dir(key) + TimeName(at) + "-" + id
}

const packSuffix = "-pack"

// PackName is the name of a pack of refusals, given that of its newest.
func PackName(newest string) string { return newest + packSuffix }

// IsPack tells the name of a pack from that of a single refusal.
func IsPack(name string) bool { return strings.HasSuffix(name, packSuffix) }

// OutputName is the name of what a run printed. It is the same each time that a release is repeated.
func OutputName(r backends.Record) string {
	return fmt.Sprintf("%s%s-%d", Outputs.Dir(r.Key), TimeName(r.StartedAt), r.Token)
}

// TicksName is the name of the ranges that a tick belongs to.
func TicksName(key string, tick time.Time) string {
	return fmt.Sprintf("%s%05d", Ticks.Dir(key), tick.Unix()/state.TicksSpan)
}

// Period is part of the name of an archived mark. So those that are too old to count can be found without reading them.
const Period = 400 * 24 * time.Hour

const periodSeconds = int64(Period / time.Second)

// PeriodOf returns when the period in the name of an archived mark began.
func PeriodOf(name string) time.Time {
	n, _ := strconv.ParseInt(path.Base(path.Dir(name)), 10, 64)
	return time.Unix(n*periodSeconds, 0)
}

// RunStateNames are the names that a run id's own document may have, if it was written between since and now. The newest is
// the first.
func RunStateNames(key, id string, since, now time.Time) (names []string) {
	for p := now.Unix() / periodSeconds; p >= since.Unix()/periodSeconds; p-- {
		names = append(names, fmt.Sprintf("%s%04d/%x", RunStates.Dir(key), p, sha256.Sum256([]byte(id))))
	}
	return names
}

// ArchiveNames are all documents in which a run id may be archived, if that was at most age before now.
func ArchiveNames(key, id string, age time.Duration, at state.Moment) []string {
	names := RunStateNames(key, id, at.Early.Add(-age), at.Late.Add(time.Hour)) // the clocks of a store's servers differ
	if tick, ok := state.TickOf(id); ok {
		names = append(names, TicksName(key, tick))
	}
	return names
}

// escape leaves only letters, digits, '-', '_' and '~'.
func escape(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		digit, letter := '0' <= c && c <= '9', ('A' <= c && c <= 'Z') || ('a' <= c && c <= 'z')
		if digit || letter || c == '-' || c == '_' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "~%02X", c)
		}
	}
	return b.String()
}

// KeyOf returns the key that a document belongs to, or "" for a name that lockrun has not made.
func KeyOf(name string) string {
	_, rest, _ := strings.Cut(name, "/")
	escaped, _, _ := strings.Cut(rest, "/")

	key, _ := url.PathUnescape(strings.ReplaceAll(escaped, "~", "%"))
	if escape(key) != escaped {
		return ""
	}
	return key
}
