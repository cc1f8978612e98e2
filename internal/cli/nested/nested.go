// Package nested tells a lockrun inside a job about the runs around it, through two variables.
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

// runsVariable lists the runs around a job, however deep. With it, a lockrun inside the job knows when it would wait for
// itself. Each word is KEY:RUN, both as digests.
const runsVariable = "LOCKRUN_ENCLOSING"

// keysVariable has the keys of the same runs, each escaped as in a URL's query. With it, a lockrun inside the job
// can ask the store whether they still have their leases.
const keysVariable = "LOCKRUN_ENCLOSING_KEYS"

func keyWord(key string) string { return fmt.Sprintf("%.6x:", sha256.Sum256([]byte(key))) }

func runWord(key, host string, pid int) string {
	return fmt.Sprintf("%s%.6x", keyWord(key), sha256.Sum256(fmt.Append(nil, host, " ", pid)))
}

// Variables returns both variables for the job of a run that has this environment.
func Variables(env []string, spec run.Spec) []string {
	runs := strings.Fields(config.Variable(env, runsVariable))
	keys := strings.Fields(config.Variable(env, keysVariable))

	for _, key := range spec.Keys() {
		runs = append(runs, runWord(key.Name, spec.Host, spec.PID))
		keys = append(keys, url.QueryEscape(key.Name))
	}

	return []string{runsVariable + "=" + strings.Join(runs, " "), keysVariable + "=" + strings.Join(keys, " ")}
}

// enclosure is what the variables say.
type enclosure struct {
	runs    string
	keys    []string
	timeout time.Duration // of a request
}

// Enclosure returns the runs that an environment names, or nil if they cannot matter to this run.
func Enclosure(env []string, spec run.Spec) run.Enclosure {
	e := &enclosure{runs: config.Variable(env, runsVariable), timeout: spec.Timeout()}

	for word := range strings.FieldsSeq(config.Variable(env, keysVariable)) {
		if key, err := url.QueryUnescape(word); err == nil && backends.CheckKey(key) == nil {
			e.keys = append(e.keys, key)
		}
	}
	if key := config.Variable(env, "LOCKRUN_KEY"); e.has(holder.Key{Name: key}) { // release 1.0.0 sets no list
		e.keys = append(e.keys, key)
	}

	slices.Sort(e.keys)
	e.keys = slices.Compact(e.keys)

	if len(e.keys) == 0 && !slices.ContainsFunc(spec.Keys(), e.has) {
		return nil
	}
	return e
}

// has reports whether a run around this one has the key, in whatever store.
func (e *enclosure) has(key holder.Key) bool { return strings.Contains(e.runs, keyWord(key.Name)) }

// names reports whether a lease is that of a run around this one.
func (e *enclosure) names(s backends.State) bool {
	return strings.Contains(e.runs, runWord(s.Key, s.Host, s.PID))
}

// Runs asks the store, because the variables alone prove nothing. A daemon that a job has started keeps them for ever, and
// would pass each later pause. If the store does not answer, the run counts as one of its own.
func (e *enclosure) Runs(ctx context.Context, store core.Backend) (found *backends.EnclosingRun) {
	if len(e.keys) == 0 {
		return nil
	}

	entries, _ := holder.Call(ctx, e.timeout, func(ctx context.Context) ([]*backends.Entry, error) {
		return survey.Collect(store.Survey(ctx, backends.Selection{Keys: e.keys}, core.SurveyOptions{}))
	})

	for _, entry := range entries {
		for _, s := range entry.Running() {
			if e.names(s) {
				found = &backends.EnclosingRun{Key: s.Key, Holder: s.Holder, Next: found}
			}
		}
	}

	return found
}

// Blocks asks the store only if a run around this one has the same key.
func (e *enclosure) Blocks(ctx context.Context, store core.Backend, key holder.Key) bool {
	if !e.has(key) {
		return false
	}

	states, _ := holder.Call(ctx, e.timeout, func(ctx context.Context) ([]backends.State, error) {
		return store.Status(ctx, key.Name)
	})

	ours := slices.DeleteFunc(slices.Clone(states), func(s backends.State) bool {
		return s.State != backends.Held || s.Ended || !e.names(s)
	})

	return len(ours) > 0 && (len(ours) == len(states) || len(ours) >= key.Slots)
}
