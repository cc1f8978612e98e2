// Package nested uses two environment variables to describe the enclosing runs to a lockrun that is
// started inside a job.
package nested

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

// runsVariable lists all enclosing runs, so that a nested lockrun can detect that waiting for a key
// would deadlock. Each word is KEY:RUN, where both parts are digests.
const runsVariable = "LOCKRUN_ENCLOSING"

// keysVariable lists the query-escaped keys of the same runs, so that a nested lockrun can check in
// the store whether those runs still hold their leases.
const keysVariable = "LOCKRUN_ENCLOSING_KEYS"

func keyWord(key string) string { return fmt.Sprintf("%.6x:", sha256.Sum256([]byte(key))) }

func runWord(key, host string, pid int) string {
	return fmt.Sprintf("%s%.6x", keyWord(key), sha256.Sum256(fmt.Append(nil, host, " ", pid)))
}

// Variables returns both variables for a run's job. env is the run's own environment.
func Variables(env []string, spec run.Spec) []string {
	runs := strings.Fields(config.Variable(env, runsVariable))
	keys := strings.Fields(config.Variable(env, keysVariable))

	for _, key := range spec.Keys() {
		runs = append(runs, runWord(key.Name, spec.Host, spec.PID))
		keys = append(keys, url.QueryEscape(key.Name))
	}

	return []string{runsVariable + "=" + strings.Join(runs, " "), keysVariable + "=" + strings.Join(keys, " ")}
}

// enclosure implements run.Enclosure from the values of the two variables.
type enclosure struct {
	runs    string
	keys    []string
	timeout time.Duration // per store request
}

// Enclosure returns the enclosing runs that env describes, or nil if they cannot affect this run.
func Enclosure(env []string, spec run.Spec) run.Enclosure {
	e := &enclosure{runs: config.Variable(env, runsVariable), timeout: spec.Timeout()}

	for word := range strings.FieldsSeq(config.Variable(env, keysVariable)) {
		if key, err := url.QueryUnescape(word); err == nil && backends.CheckKey(key) == nil {
			e.keys = append(e.keys, key)
		}
	}

	slices.Sort(e.keys)
	e.keys = slices.Compact(e.keys)

	if len(e.keys) == 0 && !slices.ContainsFunc(spec.Keys(), e.has) {
		return nil
	}
	return e
}

// has reports whether an enclosing run has key, in any store.
func (e *enclosure) has(key holder.Key) bool { return strings.Contains(e.runs, keyWord(key.Name)) }

// owns reports whether the lease s belongs to an enclosing run.
func (e *enclosure) owns(s backends.State) bool {
	return strings.Contains(e.runs, runWord(s.Key, s.Host, s.PID))
}

// Runs implements run.Enclosure. It verifies the variables against the store, because a daemon that
// a job started keeps them forever and would bypass every later pause. If the store fails, the run
// is treated as not nested.
func (e *enclosure) Runs(ctx context.Context, store core.Backend) (found *backends.EnclosingRun) {
	if len(e.keys) == 0 {
		return nil
	}

	entries, _ := holder.Call(ctx, e.timeout, func(ctx context.Context) ([]*core.Entry, error) {
		return survey.Collect(store.Survey(ctx, core.Selection{Keys: e.keys}))
	})

	for _, entry := range entries {
		for _, s := range entry.Running() {
			if e.owns(s) {
				found = &backends.EnclosingRun{Key: s.Key, Holder: s.Holder, Next: found}
			}
		}
	}

	return found
}

// Blocks implements run.Enclosure. It queries the store only if an enclosing run has the same key.
func (e *enclosure) Blocks(ctx context.Context, store core.Backend, key holder.Key) bool {
	if !e.has(key) {
		return false
	}

	states, _ := holder.Call(ctx, e.timeout, func(ctx context.Context) ([]backends.State, error) {
		return store.Status(ctx, key.Name)
	})

	ours := slices.DeleteFunc(slices.Clone(states), func(s backends.State) bool {
		return s.State != backends.Held || s.Ended || !e.owns(s)
	})

	return len(ours) > 0 && (len(ours) == len(states) || len(ours) >= key.Slots)
}
