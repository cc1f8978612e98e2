package lease

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/jitter"
)

// KeyName is the name of a key's document. None is longer than 850 bytes, since object stores allow 1024. The others are:
//
//	c/KEY/TOKEN         a request to stop
//	h/KEY/N             a page of its log
//	m/...               what a migration has done
//	o/KEY/TIME-TOKEN    what a run printed
//	q/KEY/TICKET-OWNER  a place in the queue
//	r/KEY/PERIOD/HASH   an archived run id
//	s/KEY/TIME-OWNER    a refusal, or a pack of them
//	t/KEY/N             archived ticks
//	w/KEY/TIME-OWNER    a waiting run of an older release
func KeyName(key string) string { return "k/" + escape(key) }

func pageName(key string, n int) string { return fmt.Sprintf("h/%s/%d", escape(key), n) }
func skipName(key, rest string) string  { return "s/" + escape(key) + "/" + rest }

// timeName begins the names of refusals, so that their order is that of time.
func timeName(t time.Time) string { return fmt.Sprintf("%012x", t.UnixMilli()) }

// escape leaves only letters, digits, '-', '_' and '~'.
func escape(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		if c == '-' || c == '_' || '0' <= c && c <= '9' || 'A' <= c && c <= 'Z' || 'a' <= c && c <= 'z' {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "~%02X", c)
		}
	}
	return b.String()
}

// keyIn returns the key that a document belongs to, or "" for a name that lockrun has not made.
func keyIn(name string) string {
	_, rest, _ := strings.Cut(name, "/")
	escaped, _, _ := strings.Cut(rest, "/")

	key, _ := url.PathUnescape(strings.ReplaceAll(escaped, "~", "%"))
	if escape(key) != escaped {
		return ""
	}
	return key
}

// view is what the store said, and when.
type view struct {
	items     []backends.Item // the key's document first, and then what was archived about the run id asked for
	also      []backends.Item // what else read was asked for
	now       time.Time       // the store's clock at some time between
	sent, got time.Duration   // these, by the host's clock that goes on while it is suspended
	old       bool            // it was said in answer to an earlier question, so others may have changed the document since
}

// moment is the store's clock as it was with that answer, or as it must be by now.
func (b *backend) moment(v view) moment {
	early, late := v.now, v.now
	if v.old {
		least, most := boottime.Now()-v.got, boottime.Now()-v.sent
		early, late = early.Add(least-Drift(least)), late.Add(most+Drift(most))
	}
	blur := b.blur()
	at := moment{early: micros(early.Add(-blur)), now: micros(early), late: micros(late.Add(blur))}
	if b.witness != nil {
		at.ended = b.witness.Ended
	}
	return at
}

// blur is how far the store's clock may be off.
func (b *backend) blur() time.Duration {
	if s, ok := b.store.(backends.Blurred); ok {
		return s.Blur()
	}
	return 0
}

// open comes before each read.
func (b *backend) open(ctx context.Context) error {
	if err := b.usable(ctx); err != nil {
		return err
	}
	return b.upgrade(ctx)
}

func (b *backend) usable(ctx context.Context) error {
	if b.closed.Load() {
		return errors.New("it is closed")
	}
	return ctx.Err()
}

// most is how many documents are asked for at once.
const most = 256

func (b *backend) load(ctx context.Context, names ...string) (v view, err error) {
	if err := b.open(ctx); err != nil {
		return v, err
	}
	v.sent = boottime.Now()
	for first := 0; first < len(names); first += most {
		items, now, err := b.store.Load(ctx, names[first:min(first+most, len(names))]...)
		if err != nil {
			return v, err
		}
		if first == 0 {
			v.now, v.got = now, boottime.Now()
		}
		v.items = append(v.items, items...)
	}
	return v, nil
}

// read loads a key's document, with a run id what may have been archived about it, and any other documents.
func (b *backend) read(ctx context.Context, key, runID string, also ...string) (view, error) {
	var archives []string
	if runID != "" { // a guess saves an exchange, but the store's clock and the key's retention decide
		now := time.Now().Add(time.Duration(b.skew.Load()))
		archives = markNames(key, runID, b.keep.DoneAge, moment{early: now, late: now})
	}

	for {
		v, err := b.load(ctx, slices.Concat([]string{KeyName(key)}, archives, also)...)
		if err != nil {
			return v, err
		}

		v.items, v.also = v.items[:1+len(archives)], v.items[1+len(archives):]
		if runID == "" {
			return v, nil
		}

		b.skew.Store(int64(time.Until(v.now)))
		needed := markNames(key, runID, max(b.keep.DoneAge, doneAgeOf(v.items[0].Data)), b.moment(v))
		missing := slices.DeleteFunc(needed, func(name string) bool { return slices.Contains(archives, name) })
		if len(missing) == 0 {
			return v, nil
		}
		archives = append(archives, missing...)
	}
}

// doneAgeOf returns the DoneAge of a document. Few have one, and the others need not be parsed for it.
func doneAgeOf(data []byte) time.Duration {
	if !bytes.Contains(data, []byte(`"done_age"`)) {
		return 0
	}

	d, err := decode("", data)
	if err != nil {
		return 0
	}
	return d.DoneAge
}

var errNoWrites = &backends.Error{
	Err:    errors.New("it refuses to write a document that nobody else has changed"),
	Remedy: "check that no policy, lock or quota of the store forbids it",
}

// write swaps a document. A conflict that leaves the version as it was is no lost race, if it happens again and again.
func (b *backend) write(ctx context.Context, name, version string, data []byte) (view, error) {
	back := backends.Backoff{First: 20 * time.Millisecond, Most: time.Second}

	for try := 1; ; try++ {
		v := view{sent: boottime.Now()}
		item, now, err := b.store.Swap(ctx, name, version, data)
		v.items, v.now, v.got = []backends.Item{item}, now, boottime.Now()
		if !errors.Is(err, backends.ErrConflict) || item.Version != version {
			return v, err
		}

		if try == 5 || !backends.Sleep(ctx, back.Next()) {
			return v, errNoWrites
		}
	}
}

// remember keeps a document that was written for the next change, as long as this process has a lease in it.
func (b *backend) remember(d *document, v view, written bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	delete(b.written, KeyName(d.Key))
	if written && d.find(func(l *slot) bool { return !l.Released && b.claims[l.Owner] != nil }) != nil {
		v.old = true
		b.written[KeyName(d.Key)] = v
	}
}

// errSame is returned by a decision that needs no write.
var errSame = errors.New("nothing to write")

// decision changes a document, or says why not.
type decision func(d *document, at moment) error

// change lets decide change a key's document, and writes it. If somebody else wrote it in the meantime, decide gets the newer
// one.
//
// With remember, decide first gets the document as this process wrote it last, which saves an exchange. The store compares
// the version, and so proves the write. Nothing proves a refusal, so the store is read before one.
func (b *backend) change(ctx context.Context, key, runID string, remember bool, decide decision) error {
	v, err := b.start(ctx, key, runID, remember)
	if err != nil {
		return err
	}
	return b.changeFrom(ctx, key, runID, v, decide)
}

// changeFrom is change for a caller that has a view already.
func (b *backend) changeFrom(ctx context.Context, key, runID string, v view, decide decision) (err error) {
	for try := 0; err == nil; try++ {
		is, answer := b.attempt(ctx, key, runID, v, decide)
		conflict := errors.Is(answer, backends.ErrConflict)
		switch {
		case conflict && runID == "":
			v = is
		case conflict, v.old && backends.Positive(answer):
			v, err = b.read(ctx, key, runID) // the archive has to be read after the document
		default:
			return answer
		}
		if try > 1 && !backends.Sleep(ctx, jitter.N(time.Millisecond<<min(try, 6))) {
			return ctx.Err()
		}
	}
	return err
}

func (b *backend) start(ctx context.Context, key, runID string, remember bool) (view, error) {
	b.mu.Lock()
	v, ok := b.written[KeyName(key)]
	b.mu.Unlock()
	if ok && remember {
		return v, b.usable(ctx)
	}
	return b.read(ctx, key, runID)
}

// attempt decides once, and writes once. ErrConflict means that somebody else wrote the document, which is returned.
func (b *backend) attempt(ctx context.Context, key, runID string, v view, decide decision) (is view, err error) {
	began := v.sent // the decision is dated by the store's clock as it was after that
	if v.old {
		began = boottime.Now()
	}
	at := b.moment(v)
	d, err := b.document(key, runID, v, at)
	if err != nil {
		return v, err
	}
	if err := decide(d, at); err == errSame {
		return v, nil
	} else if err != nil {
		return v, err
	}
	ctx, cancel := lingering(ctx)
	defer cancel()
	is, err = b.write(ctx, KeyName(key), v.items[0].Version, d.encode(at))
	b.remember(d, is, err == nil)

	if err == nil && v.items[0].Version == "" && len(d.Slots) > 0 && outdated(at.now, is.now) {
		return is, backends.ErrConflict // the lease needs a newer token
	}
	if err == nil && is.now.After(at.late.Add(is.got-began+100*time.Millisecond)) {
		return is, backends.ErrConflict // somebody set the server's clock, and the lease ends too early by the new time
	}
	return is, err
}

// lingering returns a context with the deadline of ctx that outlasts its cancellation by one slow round trip. Cutting off a
// write breaks the connection, and after TERM there is no time to log in again and undo the write.
func lingering(ctx context.Context) (context.Context, context.CancelFunc) {
	if ctx.Err() != nil {
		return ctx, func() {}
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(time.Hour)
	}
	longer, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(300*time.Millisecond, cancel) })
	return longer, func() { stop(); cancel() }
}
