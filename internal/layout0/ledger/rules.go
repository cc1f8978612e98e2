package ledger

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
)

// state determines the result of the next request for a key. Each record's header contains the
// state as its writer last saw it.
type state struct {
	Time    int64 `json:"time_ms"`
	Epoch   int32
	Token   int64
	Starts  int
	Pause   *pause
	Leases  []lease // sorted by slot
	Runs    []run   // the most recently used run ids
	Dropped int64   // 1 + the last offset that changed a run id evicted from Runs
	Gone    []sender
}

// remembered is the number of entries that state.Runs and state.Gone retain.
const remembered = 8

type pause struct {
	By, Reason string
	At         int64 `json:"at_ms"`
	Until      int64 `json:"until_ms"`
}

type lease struct {
	sender             // sender of the lease's last LOCK
	Slot, PID, Attempt int
	Token              int64
	Holder, Host       string
	RunID              string `json:"run_id"`
	TTL                int64  `json:"ttl_ms"`
	At                 int64  `json:"at_ms"`
	Expires            int64  `json:"expires_ms"`
	Hold               int64  `json:"hold_until_ms"`
	Waited             int64  `json:"waited_us"`
	Released           bool
}

type run struct {
	ID       string
	Attempts int
	At       int64 `json:"at_ms"`
	Done     bool
	Offset   int64
}

// past is the state of a LOCK's run id, as the writer looked it up at offset AsOf.
type past struct {
	run
	AsOf int64 `json:"as_of"`
}

type sender struct {
	Owner, Writer string
	N             int64
}

func (r *request) sender() sender { return sender{Owner: r.Owner, Writer: r.Writer, N: r.N} }

// overtakenBy reports whether s identifies a later record with the same owner and writer as r.
func (r *request) overtakenBy(s sender) bool {
	return s.Owner == r.Owner && s.Writer == r.Writer && s.N > r.N
}

func (r *request) doneAge() int64 { return cmp.Or(r.DoneAge, (400 * 24 * time.Hour).Milliseconds()) }

func (l lease) live(t int64) bool  { return !l.Released && t < l.Expires }
func (l lease) taken(t int64) bool { return l.live(t) || t < l.Hold }

func (l lease) until(t int64) int64 {
	if l.live(t) {
		return max(l.Expires, l.Hold)
	}
	return l.Hold
}

func (l lease) at(t int64) layout0.Lease {
	return layout0.Lease{
		Slot: l.Slot, Token: l.Token, Attempt: l.Attempt, RunID: l.RunID, Holder: l.Holder, Host: l.Host, PID: l.PID,
		Waited: layout0.Duration(l.Waited), At: instant(l.At), Expires: instant(l.Expires), Hold: instant(l.Hold),
		Live: l.live(t), Recorded: l.Released,
	}
}

// advance moves the state's clock to t. A new epoch restarts the TTL of live leases, because the
// new partition leader has a different clock.
func (s *state) advance(t int64, epoch int32) {
	const maxSkew = 10 * 60 * 1000
	if epoch == s.Epoch {
		s.Time = max(s.Time, t)
		return
	}

	for i, l := range s.Leases {
		if l.Expires <= s.Time || t > l.Expires+maxSkew {
			s.Leases[i].Expires = min(l.Expires, t)
		} else if !l.Released {
			s.Leases[i].Expires = t + l.TTL
		}
	}
	s.Time, s.Epoch = t, epoch
}

func (s *state) find(is func(lease) bool) *lease {
	if i := slices.IndexFunc(s.Leases, is); i >= 0 {
		return &s.Leases[i]
	}
	return nil
}

func (s *state) drop(token int64) {
	s.Leases = slices.DeleteFunc(s.Leases, func(l lease) bool { return l.Token == token })
}

func (k *key) apply(r *request) {
	own := k.find(func(l lease) bool { return l.Owner == r.Owner && !l.Released })
	holds := own != nil && own.Token == r.Token && own.live(k.Time)
	void := slices.ContainsFunc(k.Gone, r.overtakenBy)

	switch {
	case r.Type == "LOCK" && !void:
		k.lock(r, own)
	case r.Type == "HEARTBEAT" && holds:
		own.Expires, own.TTL = k.Time+r.TTL, r.TTL
	case r.Type == "RELEASE" && holds:
		k.release(r, own)
	case r.Type == "ABANDON" && own != nil && !r.overtakenBy(own.sender):
		k.undo(*own)
	case r.Type == "BREAK":
		k.unlock(r)
	case r.Type == "PAUSE":
		k.Pause = &pause{By: r.By, Reason: r.Reason, At: k.Time, Until: k.after(r.For)}
	case r.Type == "RESUME":
		k.Pause = nil
	case r.Type == "NOTE" && r.Record != nil:
		k.note(*r.Record)
	}

	if r.Unsure && !void {
		k.Gone = slices.DeleteFunc(k.Gone, func(s sender) bool { return s.Owner == r.Owner })
		k.Gone = append(k.Gone[max(0, len(k.Gone)+1-remembered):], r.sender())
	}
}

// after returns the time span milliseconds from now, or 0 if span is 0.
func (k *key) after(span int64) int64 {
	if span == 0 {
		return 0
	}
	return k.Time + span
}

func (k *key) lock(r *request, own *lease) {
	if own != nil && own.live(k.Time) { // a retry of a granted LOCK
		own.Expires, own.TTL = k.Time+r.TTL, r.TTL
		if !r.overtakenBy(own.sender) {
			own.sender = r.sender()
		}
		return
	}
	if own != nil {
		k.undo(*own)
	}

	if p := r.Past; p != nil && k.run(r.RunID) == nil {
		if p.AsOf+1 < k.Dropped {
			return // Past may be stale; the writer retries
		}
		if (p.Attempts > 0 || p.Done) && p.At >= k.Time-r.doneAge() {
			*k.touch(r.RunID) = run{ID: r.RunID, Attempts: p.Attempts, At: p.At, Done: p.Done, Offset: k.offset}
		}
	}

	switch refusal := k.refusal(r); {
	case refusal == nil:
		k.forget(r)
		k.grant(r)
	case r.Last:
		asked := backends.Request{Key: k.name, RunID: r.RunID, Holder: r.Holder, Host: r.Host, PID: r.PID,
			Waited: layout0.Duration(r.Waited)}
		k.record(asked.Refused(refusal, instant(k.Time)))
	}
}

func (k *key) refusal(r *request) error {
	if run := k.run(r.RunID); run != nil && run.Done {
		return &backends.DoneError{At: instant(run.At)}
	}
	if same := k.find(func(l lease) bool { return r.RunID != "" && l.RunID == r.RunID && l.live(k.Time) }); same != nil {
		return &backends.HeldError{Holder: same.Holder, Reason: backends.SameRun}
	}

	taken := slices.DeleteFunc(slices.Clone(k.Leases), func(l lease) bool { return !l.taken(k.Time) })
	if len(taken) >= max(1, r.Slots) {
		first := slices.MinFunc(taken, func(a, b lease) int { return cmp.Compare(a.until(k.Time), b.until(k.Time)) })
		if first.live(k.Time) {
			return &backends.HeldError{Holder: first.Holder}
		}
		return &backends.HeldError{Holder: first.Holder, Reason: backends.MinimumHold}
	}

	if p := k.Pause; p != nil && (p.Until == 0 || k.Time < p.Until) {
		return &backends.HeldError{Holder: p.By, Until: instant(p.Until), Paused: true, Reason: p.Reason}
	}
	return nil
}

func (k *key) grant(r *request) {
	slot := 0
	for slot < len(k.Leases) && k.Leases[slot].Slot == slot && k.Leases[slot].taken(k.Time) {
		slot++
	}
	if old := k.find(func(l lease) bool { return l.Slot == slot }); old != nil {
		k.presumeCrash(*old)
		k.drop(old.Token)
	}

	attempts := &k.Starts
	if r.RunID != "" {
		attempts = &k.touch(r.RunID).Attempts
	}
	*attempts++

	k.Token = max(k.Token+1, cmp.Or(r.Token, k.Time))
	k.Leases = slices.Insert(k.Leases, slot, lease{
		sender: r.sender(), Slot: slot, Token: k.Token, Attempt: *attempts, RunID: r.RunID,
		Holder: r.Holder, Host: r.Host, PID: r.PID, Waited: r.Waited,
		TTL: r.TTL, At: k.Time, Expires: k.Time + r.TTL, Hold: k.after(r.Hold),
	})
}

func (k *key) presumeCrash(l lease) {
	if !l.Released && k.recordOf(l.Token) == nil {
		k.record(l.at(k.Time).Ended(k.name, backends.Crashed, instant(min(l.Expires, k.Time))))
	}
}

func (k *key) release(r *request, l *lease) {
	record := l.at(k.Time).Ended(k.name, r.Outcome, instant(k.Time))
	record.ExitCode, record.Duration, record.Reason = r.ExitCode, new(layout0.Duration(r.Duration)), r.Reason
	k.record(record)

	l.Released = true
	switch r.Outcome {
	case backends.NotStarted:
		k.undo(*l)
	case backends.Succeeded:
		k.Starts = 0
		if l.RunID != "" {
			k.touch(l.RunID).Done = true
		}
	}
	k.forget(r)
}

// undo removes a lease and no longer counts its attempt.
func (k *key) undo(l lease) {
	k.drop(l.Token)
	if l.RunID == "" {
		k.Starts = max(0, k.Starts-1)
	} else if run := k.run(l.RunID); run != nil {
		run.Attempts, run.Offset = max(0, run.Attempts-1), k.offset
	}
}

func (k *key) unlock(r *request) {
	for _, l := range slices.Clone(k.Leases) {
		if !l.taken(k.Time) || r.Token != 0 && l.Token != r.Token {
			continue
		}

		if k.recordOf(l.Token) == nil {
			record := l.at(k.Time).Ended(k.name, backends.Unlocked, instant(k.Time))
			record.Reason = r.By
			k.record(record)
		}
		k.drop(l.Token)
	}
}

// note adds a record that was written separately from a release.
func (k *key) note(r backends.Record) {
	if l := k.find(func(l lease) bool { return l.Token == r.Token }); l != nil {
		k.presumeCrash(*l)
	}

	r.Key = k.name
	r.StartedAt, r.EndedAt = cmp.Or(r.StartedAt, instant(k.Time)), cmp.Or(r.EndedAt, instant(k.Time))
	k.record(r)
}

func (k *key) run(id string) *run {
	if i := slices.IndexFunc(k.Runs, func(r run) bool { return r.ID == id }); i >= 0 {
		return &k.Runs[i]
	}
	return nil
}

// touch moves a run id to the end of k.Runs, adding it if necessary, and evicts the oldest ones.
func (k *key) touch(id string) *run {
	touched := *cmp.Or(k.run(id), &run{ID: id})
	touched.At, touched.Offset = k.Time, k.offset
	k.Runs = slices.DeleteFunc(k.Runs, func(r run) bool { return r.ID == id })

	surplus := len(k.Runs) + 1 - remembered
	k.dropRuns(func(run) bool {
		surplus--
		return surplus >= 0
	})

	k.Runs = append(k.Runs, touched)
	return &k.Runs[len(k.Runs)-1]
}

// dropRuns evicts the run ids for which drop returns true. It calls drop oldest first, and skips
// run ids with an unreleased lease.
func (k *key) dropRuns(drop func(run) bool) {
	k.Runs = slices.DeleteFunc(k.Runs, func(r run) bool {
		running := k.find(func(l lease) bool { return l.RunID == r.ID && !l.Released }) != nil
		if running || !drop(r) {
			return false
		}
		k.Dropped = max(k.Dropped, r.Offset+1)
		return true
	})
}

func (k *key) forget(r *request) {
	k.dropRuns(func(old run) bool { return old.At < k.Time-r.doneAge() })
	k.Leases = slices.DeleteFunc(k.Leases, func(l lease) bool { return l.Released && k.Time >= l.Hold })
}
