package holder

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

func TestPauseReasonDoesNotAffectTheWait(t *testing.T) {
	for _, words := range []string{reason.For("nightly") + " we restore", reason.Unordered, reason.Unreported, backends.Waiting} {
		synctest.Test(t, func(t *testing.T) {
			s, began := newServer(), time.Now()
			if err := s.open().Pause(t.Context(), "db", backends.Pause{By: "ann", Reason: words}); err != nil {
				t.Fatal(err)
			}

			_, err := runWith(s, 0, "nightly", "db").Acquire(t.Context())
			if !errors.As(err, new(*backends.HeldError)) || time.Since(began) > time.Second {
				t.Errorf("a pause with the reason %q: %v after %s", words, err, time.Since(began))
			}
		})
	}
}
