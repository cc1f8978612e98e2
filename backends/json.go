package backends

import (
	"encoding/json"
	"time"
)

// recordJSON defines the names and order of the fields in history output and result files, which
// are a stable interface. A field that does not apply is a nil pointer, encoded as null.
//
// Package lease also stores records in this encoding, so a new field changes the stored format. To
// add a field only to a report, see CONTRIBUTING.md.
type recordJSON struct {
	Key       string   `json:"key"`
	RunID     *string  `json:"run_id"`
	Schedule  *string  `json:"schedule"`
	Attempt   *int     `json:"attempt"`
	Tries     *int     `json:"tries"`
	Holder    *string  `json:"holder"`
	Host      *string  `json:"host"`
	PID       *int     `json:"pid"`
	Token     *int64   `json:"token"`
	Slot      *int     `json:"slot"`
	Outcome   *Outcome `json:"outcome"`
	Reason    *string  `json:"reason"`
	ExitCode  *int     `json:"exit_code"`
	StartedAt *string  `json:"started_at"`
	EndedAt   *string  `json:"ended_at"`
	Waited    float64  `json:"waited_s"`
	Duration  *float64 `json:"duration_s"`
	Output    *string  `json:"output"`
	Backend   *string  `json:"backend"`
	Zone      *string  `json:"zone"`
	Signal    *string  `json:"signal"`
	About     *string  `json:"about"`
	Failures  *int     `json:"failures"`
	TraceID   *string  `json:"trace_id"`
	Ticks     *int     `json:"ticks"`
	Scope     string   `json:"scope,omitempty"`
	Owner     string   `json:"owner,omitempty"`     // decoded only; package lease writes it
	LastSeen  *string  `json:"last_seen,omitempty"` // decoded only, like Owner
}

// stateJSON is the equivalent of recordJSON for status output.
type stateJSON struct {
	Key        string   `json:"key"`
	State      string   `json:"state"`
	Holder     *string  `json:"holder"`
	Host       *string  `json:"host"`
	PID        *int     `json:"pid"`
	Token      *int64   `json:"token"`
	Slot       *int     `json:"slot"`
	AcquiredAt *string  `json:"acquired_at"`
	RenewedAt  *string  `json:"renewed_at"`
	ExpiresAt  *string  `json:"expires_at"`
	ExpiresIn  *float64 `json:"expires_in_s"`
	RunID      *string  `json:"run_id"`
	Reason     *string  `json:"reason"`
	Waiters    *int     `json:"waiters"`
	About      *string  `json:"about"`
	Job        *string  `json:"job"`
}

// MarshalJSON encodes r on one line. Times are in RFC 3339 format, in UTC with microseconds, and
// durations are in seconds.
func (r Record) MarshalJSON() ([]byte, error) {
	failures := some(r.Failures)
	if r.Outcome == Succeeded {
		failures = new(0)
	}

	return json.Marshal(recordJSON{
		Key: r.Key, RunID: some(r.RunID), Schedule: some(r.Schedule), Attempt: some(r.Attempt), Tries: some(r.Tries), Holder: some(r.Holder), Host: some(r.Host),
		PID: some(r.PID), Token: some(r.Token), Slot: r.Slot, Outcome: some(r.Outcome), Reason: some(r.Reason),
		ExitCode: r.ExitCode, StartedAt: stamp(&r.StartedAt), EndedAt: stamp(&r.EndedAt),
		Waited: inSeconds(r.Waited), Duration: seconds(r.Duration), Output: some(r.Output), Backend: some(r.Backend),
		Zone: some(r.Zone), Signal: some(r.Signal), About: some(r.About), Failures: failures, TraceID: some(r.TraceID), Ticks: some(r.Ticks),
		Scope: string(r.Scope),
	})
}

// UnmarshalJSON decodes the output of [Record.MarshalJSON], for stores that keep records as JSON.
func (r *Record) UnmarshalJSON(b []byte) error {
	var j recordJSON
	if err := json.Unmarshal(b, &j); err != nil {
		return err
	}
	*r = Record{
		Key: j.Key, RunID: value(j.RunID), Schedule: value(j.Schedule), Attempt: value(j.Attempt), Tries: value(j.Tries), Holder: value(j.Holder), Host: value(j.Host),
		PID: value(j.PID), Token: value(j.Token), Slot: j.Slot, Outcome: value(j.Outcome), Reason: value(j.Reason),
		ExitCode: j.ExitCode, Waited: fromSeconds(j.Waited), Output: value(j.Output), Backend: value(j.Backend),
		Zone: value(j.Zone), Signal: value(j.Signal), Owner: j.Owner,
		About: value(j.About), Failures: value(j.Failures), TraceID: value(j.TraceID), Ticks: value(j.Ticks), Scope: PauseScope(j.Scope),
	}
	if j.Duration != nil {
		d := fromSeconds(*j.Duration)
		r.Duration = &d
	}
	var err error
	if r.StartedAt, err = parseStamp(j.StartedAt); err != nil {
		return err
	}
	r.LastSeen, _ = parseStamp(j.LastSeen) // the record is usable without LastSeen
	r.EndedAt, err = parseStamp(j.EndedAt)
	return err
}

// MarshalJSON encodes s on one line, with the same conventions as [Record.MarshalJSON].
func (s State) MarshalJSON() ([]byte, error) {
	return json.Marshal(stateJSON{
		Key: s.Key, State: s.State, Holder: some(s.Holder), Host: some(s.Host), PID: some(s.PID), Token: some(s.Token),
		Slot: s.Slot, AcquiredAt: stamp(s.AcquiredAt), RenewedAt: stamp(s.RenewedAt), ExpiresAt: stamp(s.ExpiresAt),
		ExpiresIn: seconds(s.ExpiresIn), RunID: some(s.RunID), Reason: some(s.Reason), Waiters: s.Waiters, About: some(s.About),
		Job: some(s.Job),
	})
}

// some returns a pointer to v, or nil if v is the zero value.
func some[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return new(v)
}

func value[T any](p *T) T {
	var zero T
	if p == nil {
		return zero
	}
	return *p
}

// timeLayout always has six fractional digits, which every store can preserve, so that timestamps
// can be compared as strings.
const timeLayout = "2006-01-02T15:04:05.000000Z07:00"

func stamp(t *time.Time) *string {
	if t == nil || t.IsZero() {
		return nil
	}
	return some(t.UTC().Format(timeLayout))
}

func parseStamp(s *string) (time.Time, error) {
	if s == nil {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339Nano, *s)
	return t.UTC(), err
}

func seconds(d *time.Duration) *float64 {
	if d == nil {
		return nil
	}
	s := inSeconds(*d)
	return &s
}

// inSeconds converts d to seconds, rounded to microseconds. It avoids Duration.Seconds, which adds
// the fraction separately and yields values like 3.9737460000000002.
func inSeconds(d time.Duration) float64 {
	return float64(d.Round(time.Microsecond).Microseconds()) / 1e6
}

// fromSeconds rounds to microseconds, because values like 0.1 have no exact binary representation.
func fromSeconds(s float64) time.Duration {
	return time.Duration(s * float64(time.Second)).Round(time.Microsecond)
}
