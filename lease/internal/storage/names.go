package storage

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// Kind is a type of stored document. Its value is the directory that contains all documents of that
// type.
type Kind string

// These are the name prefixes for each kind of document. The comment beside each prefix shows the
// rest of the name, where KEY is the escaped key. For example, "h/backup/3" is history page 3 of
// the key "backup". Names are at most 850 bytes, within the 1024-byte limit of object stores.
const (
	Keys            Kind = "k/" // KEY: the state of a key, see state.Document
	Rosters         Kind = "a/" // KEY/hosts: the hosts that run a job; KEY/turn: see RosterTurnName
	Stops           Kind = "c/" // KEY/TOKEN: a stop request
	Pages           Kind = "h/" // KEY/N: a page of older records
	Snapshots       Kind = "l/" // KEY/TOKEN: the output snapshot of a run with --live-output
	Outputs         Kind = "o/" // KEY/TIME-TOKEN: a run's saved output
	QueueEntries    Kind = "q/" // KEY/TICKET-OWNER: a waiting run
	RunStates       Kind = "r/" // KEY/PERIOD/HASH: the archived state of a run id
	Refusals        Kind = "s/" // KEY/TIME-OWNER: one or more records of refused runs
	Ticks           Kind = "t/" // KEY/N: the archived state of ticks, as ranges
	OldQueueEntries Kind = "w/" // KEY/TIME-OWNER: a queue entry that an early release left; only cleaned up
	Migrations      Kind = "m/" // migration progress markers, which belong to no key
)

// PauseRulesName is the name of the document that holds the store-wide pause rules; see
// state.PauseRules.
const PauseRulesName = "p/all"

// Has reports whether a document name or name prefix is of this kind.
func (k Kind) Has(name string) bool { return strings.HasPrefix(name, string(k)) }

// Dir returns the directory that contains the key's documents of this kind, with a trailing slash.
func (k Kind) Dir(key string) string { return k.Prefix(key) + "/" }

// Prefix converts a key prefix to a document name prefix. For example, Keys.Prefix("db") returns
// "k/db", which matches the documents of all keys that start with "db".
func (k Kind) Prefix(prefix string) string { return string(k) + escape(prefix) }

// KeyName is the name of a key's document.
func KeyName(key string) string { return Keys.Prefix(key) }

// RosterName returns the name of a key's roster, the summary of its runs per host.
func RosterName(key string) string { return Rosters.Dir(key) + "hosts" }

// RosterTurnName returns the name of the document used to elect one host per tick to update a key's
// roster. Hosts that are refused the lease may try to write the tick to this document, and only the
// first to succeed updates the roster.
func RosterTurnName(key string) string { return Rosters.Dir(key) + "turn" }

// StopName returns the name of the document that holds a stop request for the lease with this
// token.
func StopName(key string, token int64) string {
	return Stops.Dir(key) + strconv.FormatInt(token, 10)
}

// SnapshotName is the name of the output snapshot of the run with this token.
func SnapshotName(key string, token int64) string {
	return Snapshots.Dir(key) + strconv.FormatInt(token, 10)
}

// PageName returns the name of the document that holds page n of a key's history.
func PageName(key string, n int) string { return Pages.Dir(key) + strconv.Itoa(n) }

// PageNames returns the names of all of a key's history pages, oldest first.
func PageNames(d *state.Document) []string { return PageRange(d.Key, d.Log.First, d.Log.Next) }

// PageRange returns the names of the history pages numbered first to end-1.
func PageRange(key string, first, end int) (names []string) {
	for n := first; n < end; n++ {
		names = append(names, PageName(key, n))
	}
	return names
}

// TimeName formats t for the names of refusals and outputs, so that they sort chronologically.
func TimeName(t time.Time) string { return fmt.Sprintf("%012x", t.UnixMilli()) }

// RefusalName returns the document name for a refusal. id distinguishes refusals in the same
// millisecond.
func RefusalName(key string, at time.Time, id string) string {
	return Refusals.Dir(key) + TimeName(at) + "-" + id
}

const packSuffix = "-pack"

// PackName returns the name of a pack (a document that combines several refusals), given the name
// of its newest refusal.
func PackName(newest string) string { return newest + packSuffix }

// IsPack reports whether the named document contains several refusals rather than one.
func IsPack(name string) bool { return strings.HasSuffix(name, packSuffix) }

// OutputName returns the document name for a run's saved output. The names sort by end time, which
// decides the outputs to keep. Outputs of early releases have the start time instead, so readers
// must take the name from the run's record.
func OutputName(r backends.Record) string {
	return fmt.Sprintf("%s%s-%d", Outputs.Dir(r.Key), TimeName(cmp.Or(r.EndedAt, r.StartedAt)), r.Token)
}

// TicksName returns the name of the archive document that covers tick.
func TicksName(key string, tick time.Time) string {
	return fmt.Sprintf("%s%05d", Ticks.Dir(key), tick.Unix()/state.TicksSpan)
}

// Period is the size of the time buckets for archived run ids. The bucket number is part of the
// document name, so expired documents can be found without reading them.
const Period = 400 * 24 * time.Hour

const periodSeconds = int64(Period / time.Second)

// PeriodOf parses a document name of the form "r/KEY/PERIOD/HASH", which holds the archived state
// of a run id, and returns the time at which PERIOD starts.
func PeriodOf(name string) time.Time {
	n, _ := strconv.ParseInt(path.Base(path.Dir(name)), 10, 64)
	return time.Unix(n*periodSeconds, 0)
}

// RunStateNames returns the document names under which a run id's state may be archived. The name
// depends on when the state was written, so there is one name for each Period between since and
// now, newest first.
func RunStateNames(key, id string, since, now time.Time) (names []string) {
	for p := now.Unix() / periodSeconds; p >= since.Unix()/periodSeconds; p-- {
		names = append(names, fmt.Sprintf("%s%04d/%x", RunStates.Dir(key), p, sha256.Sum256([]byte(id))))
	}
	return names
}

// ArchiveNames returns the names of the documents to read in order to find a run id's archived
// state. The parameter age limits how far back to look.
func ArchiveNames(key, id string, age time.Duration, at state.Moment) []string {
	// Add an hour to allow for clock skew between the store's servers.
	names := RunStateNames(key, id, at.Early.Add(-age), at.Late.Add(time.Hour))
	if tick, ok := schedule.ParseTick(id); ok {
		names = append(names, TicksName(key, tick))
	}
	return names
}

// escape encodes every byte other than ASCII letters, digits, '-' and '_' as '~' and two hex
// digits.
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

// KeyOf returns the key that the named document belongs to, or "" if lockrun did not generate the
// name.
func KeyOf(name string) string {
	_, rest, _ := strings.Cut(name, "/")
	escaped, _, _ := strings.Cut(rest, "/")

	key, _ := url.PathUnescape(strings.ReplaceAll(escaped, "~", "%"))
	if escape(key) != escaped {
		return ""
	}
	return key
}
