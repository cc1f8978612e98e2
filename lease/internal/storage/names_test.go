package storage_test

import (
	"slices"
	"testing"
	"time"

	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestArchivedRunStateIsFoundThroughoutRetention(t *testing.T) {
	at := Clock(0).Now
	name := storage.RunStateNames("k", "id", at, at)[0]
	for age := time.Duration(0); age <= 400*Day; age += 10 * Day {
		if names := storage.RunStateNames("k", "id", at.Add(age-400*Day), at.Add(age)); len(names) > 2 || !slices.Contains(names, name) {
			t.Errorf("after %v the archive document is not among %v", age, names)
		}
	}
}

// The escaping must not change, because older versions have stored documents under these names.
func TestOnlyUnusualBytesOfAKeyAreEscaped(t *testing.T) {
	if got := storage.KeyName("aZ9-_./~"); got != "k/aZ9-_~2E~2F~7E" {
		t.Error(got)
	}
}
