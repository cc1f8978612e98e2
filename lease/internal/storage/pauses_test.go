package storage_test

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// expiringStore is a store that reports a document retention of one day.
type expiringStore struct{ backends.Store }

func (expiringStore) Retention() (time.Duration, bool)     { return Day, false }
func (expiringStore) RetentionRemedy(time.Duration) string { return "keep them longer" }

func TestPauseMustNotOutlastStoreRetention(t *testing.T) {
	c := storage.New(expiringStore{memory.New(nil)}, backends.Options{})

	for length, refused := range map[time.Duration]bool{time.Hour: false, 2 * Day: true, 0: true} {
		if err := c.CheckPauseLasts(backends.Pause{For: length}); (err != nil) != refused {
			t.Errorf("a pause for %v: %v", length, err)
		}
	}
}

func TestRulesThatCannotBeReadAreNotOverwritten(t *testing.T) {
	store := memory.New(nil)
	if _, _, err := store.Swap(t.Context(), storage.PauseRulesName, "", []byte("of another program")); err != nil {
		t.Fatal(err)
	}

	err := storage.New(store, backends.Options{}).ChangePauseRules(t.Context(), func(*state.PauseRules, state.Moment) error { return nil })
	if err == nil {
		t.Error("the unreadable pause rules were overwritten")
	}
}
