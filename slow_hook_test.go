package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

func TestSlowHookFiresOncePerHolderAndCause(t *testing.T) {
	var seconds atomic.Int64
	store, open := withClock(func() time.Time { return time.Unix(1_790_000_000+seconds.Load(), 0) })
	for range 3 {
		ran(t, store, "k", backends.End{Outcome: backends.Succeeded})
		seconds.Add(1)
	}

	hang := func(runID string) int64 {
		r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-1", RunID: runID, Slots: 1, TTL: time.Hour}
		return must(store.Open().Acquire(t.Context(), core.Plain(r))).Grant().Token
	}

	// alert starts a run that is skipped, and returns the record that its hooks received, if any.
	alert := func() (rec backends.Record) {
		file := filepath.Join(t.TempDir(), "record")
		hook := "/bin/cat >>" + file
		invoke(t, open, nil, "--key", "k", "--hook", "slow="+hook, "--hook", "problem="+hook, "--", "true")

		if text, err := os.ReadFile(file); err == nil && json.Unmarshal(text, &rec) != nil {
			t.Fatalf("the hooks received %s", text)
		}
		return rec
	}
	wantNone := func() {
		t.Helper()
		if rec := alert(); rec.Key != "" {
			t.Errorf("unexpected alert: %+v", rec)
		}
	}

	for _, runID := range []string{"may", "june"} {
		token := hang(runID)
		wantNone()

		for _, why := range []string{"may be hung: running for 20m", "may be dead: no heartbeat for 40m"} {
			seconds.Add(20 * 60)
			invoke(t, open, nil, "--key", "k", "--", "true").want(t, codeSkipped, "nothing ran") // has no hook

			rec := alert()
			if rec.Token != token || rec.Holder != "web-1" || rec.RunID != runID || rec.Outcome != "" || !strings.HasPrefix(rec.Reason, why) {
				t.Errorf("want %q about token %d, got %+v", why, token, rec)
			}

			for i := range 50 {
				must(store.Open().FirstToWarn(t.Context(), "k", fmt.Sprint("ended ", i), "another run"))
			}
			wantNone()
		}
		must(store.Open().Break(t.Context(), "k", token, "anna"))
	}
}
