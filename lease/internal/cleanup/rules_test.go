package cleanup_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease/internal/cleanup"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// rulesWith returns the store's pause rules document with the given JSON members. That document
// also holds the highest token of any removed key.
func rulesWith(members string) map[string]string {
	return map[string]string{storage.PauseRulesName: `{"lockrun":1,` + members + `}`}
}

func TestWhichIdleKeysPruneRemoves(t *testing.T) {
	for name, c := range map[string]struct {
		rules map[string]string
		only  func(string) bool
		fails bool
		left  int
	}{
		"a key that Only selects":           {only: func(key string) bool { return key == "k" }},
		"a key that Only excludes":          {only: func(key string) bool { return key != "k" }, left: 1},
		"a key that a rule pauses":          {rules: rulesWith(`"rules":[{"scope":"all"}]`), left: 1},
		"a key whose token cannot be saved": {fails: true, left: 1},
	} {
		s := newSpyStore(t, keyWith(inOrder, 0), c.rules)
		if c.fails {
			s.fail("swap "+storage.PauseRulesName, errDown)
		}

		_, err := host(s).Prune(t.Context(), core.PruneOptions{Idle: time.Hour, Only: c.only})
		if left := Listed(t, s, "k/"); errors.Is(err, errDown) != c.fails || len(left) != c.left {
			t.Errorf("%s: %v, remaining documents: %v", name, err, left)
		}
	}
}

func TestForgettingAPausedKeyKeepsTheRulesAndTheHighestToken(t *testing.T) {
	for token, want := range map[int64]int64{4: 5, 6: 6} {
		s := newSpyStore(t, keyWith(fmt.Sprintf(`"token":%d,"pause":{}`, token), 0), rulesWith(`"token":5,"rules":[{"scope":"all"}]`))
		testutil.Check(t, host(s).Forget(t.Context(), "k", nil))

		rules, err := state.DecodePauseRules([]byte(Stored(t, s, storage.PauseRulesName)))
		if err != nil || rules.Token != want || len(rules.Rules) != 1 {
			t.Errorf("after token %d: %+v, %v", token, rules, err)
		}
	}
}

func TestRefusalCreatesMissingKeyDocument(t *testing.T) {
	rec := backends.Record{Key: "k", Outcome: backends.Skipped, EndedAt: Clock(0).Now}
	stale := &state.Document{Key: "k"}

	s := newSpyStore(t)
	client := storage.New(s, backends.Options{Keep: backends.Keep{Age: 1000 * Day}})
	testutil.Check(t, cleanup.New(client, nil, nil, nil).RecordRefusal(t.Context(), stale, "a", rec))
	if d := document(t, s); d.Did != "refused" || d.Age != 1000*Day {
		t.Errorf("the new key's document is %+v", d)
	}

	s = newSpyStore(t, keyWith(inOrder, 0))
	testutil.Check(t, cleaner(s, nil).RecordRefusal(t.Context(), stale, "a", rec))
	if s.count("swap k/") > 0 || s.count("swap s/") != 1 {
		t.Errorf("for a key that was created concurrently, got requests %q", s.requests)
	}

	s = newSpyStore(t)
	s.fail("swap k/", errDown)
	if err := cleaner(s, nil).RecordRefusal(t.Context(), stale, "a", rec); !errors.Is(err, errDown) {
		t.Errorf("a key that cannot be written: %v", err)
	}
}
