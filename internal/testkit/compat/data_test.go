package compat

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

// oddKey needs escaping in every store.
const oddKey = "a/b:{ü} 100%'.\n"

// seedData stores one example of each kind of state that later runs depend on.
func (h host) seedData() {
	h.t.Helper()
	h.exits(0, "--run-id done/1 -k", oddKey, "--", "true")
	h.exits(76, "--run-id done/1 -k", oddKey, "--", "true")
	h.exits(1, "-k failing --run-id again -- false")
	h.exits(1, "-k failing -- false")
	h.exits(0, "-k resting --hold-at-least 1h -- true")
	h.exits(75, "-k resting -- true")
	h.exits(0, "pause --holder ops --reason Umzüge --for 1h paused")
	h.exits(75, "-k paused -- true")
}

// checkData checks that the host honours the state that seedData stored.
func (h host) checkData() {
	h.t.Helper()
	h.exits(76, "--run-id done/1 -k", oddKey, "--", "true")
	h.exits(75, "-v -k resting -- true").contains("minimum hold")
	h.exits(75, "-v -k paused -- true").contains("paused by ops").contains("Umzüge")

	last := h.exits(0, "history --json failing").objects()[0]["token"].(float64)
	if shown := h.exits(1, "status --json failing").objects()[0]["token"]; shown != last {
		h.t.Errorf("the key's token is %v, want %v", shown, last)
	}

	h.exits(0, "-k failing -- printenv LOCKRUN_ATTEMPT").prints("2")
	h.exits(0, "-k failing --run-id again -- printenv LOCKRUN_ATTEMPT").prints("2")
	next, _ := strconv.ParseFloat(h.exits(0, "-k failing -- printenv LOCKRUN_TOKEN").stdout, 64)
	if next <= last {
		h.t.Errorf("got token %.0f, want more than %.0f", next, last)
	}
}

func (h host) history() []object {
	h.t.Helper()
	return h.exits(0, "history --json").objects()
}

// checkHistory checks that the history consists of exactly the records in want. The records may
// have additional fields, and the values of the fields in except may differ.
func (h host) checkHistory(want []object, except ...string) {
	h.t.Helper()
	got := h.history()
	if len(want) == 0 {
		h.t.Fatal("there is no history to compare")
	}

	for _, w := range want {
		i := slices.IndexFunc(got, func(g object) bool { return covers(g, w, except) })
		if i < 0 {
			h.t.Errorf("%s: the history lacks the record %v", h.name, w)
			continue
		}
		got = slices.Delete(got, i, i+1)
	}
	for _, g := range got {
		h.t.Errorf("%s: the history has the unexpected record %v", h.name, g)
	}
}

func covers(got, want object, except []string) bool {
	for field, value := range want {
		guessed := field == "ended_at" && want["outcome"] == "crashed"
		is, has := got[field]
		if !has || is != value && !guessed && !slices.Contains(except, field) {
			return false
		}
	}
	return true
}

// Records and run ids move from the key's document to the archive only after many runs. Archiving
// is the same in every store, so this test uses only SQLite.
func TestLongHistories(t *testing.T) {
	t.Parallel()
	for _, r := range releases.All {
		old, today := hosts(t, r, sqliteURL(t))
		runAll := func(h host, code, first, last int) {
			for i := first; i < last; i++ {
				h.exits(code, fmt.Sprintf("-k long --run-id %d -- true", i))
			}
		}

		runAll(old, 0, 0, 40)
		today.checkHistory(old.history())
		runAll(today, 0, 40, 80)
		runAll(today, 76, 0, 40)

		reader, _ := hosts(t, releases.Latest(), "", today.env...)
		runAll(reader, 76, 20, 60)
		if runs := reader.exits(0, "history --json --outcome succeeded").objects(); len(runs) != 80 {
			t.Errorf("%s reads %d of 80 runs", reader.name, len(runs))
		}
	}
}
