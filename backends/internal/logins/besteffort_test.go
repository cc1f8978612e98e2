package logins

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

func TestABestEffortRequestSendsNoRejectedPassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, attempts := New(&backends.URL{User: "job", Password: "wrong"}), 0
		reject := func(secret.Login) error {
			attempts++
			return backends.ErrLogin
		}

		for range 3 {
			if err := gate.Do(besteffort.Mark(t.Context()), "server", reject); !errors.Is(err, backends.ErrLogin) || attempts != 1 {
				t.Fatalf("%v after %d attempts", err, attempts)
			}
			time.Sleep(time.Hour)
		}

		if _ = gate.Do(t.Context(), "server", reject); attempts != 2 {
			t.Error("an ordinary request did not retry the password")
		}
	})
}
