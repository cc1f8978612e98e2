package installed

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestLockWaitsForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := []string{"HOME=" + t.TempDir()}
		unlockFirst, err := Lock(env)
		testutil.Check(t, err)

		if _, err := Lock(env); err == nil {
			t.Fatal("the lock was granted twice")
		}

		time.AfterFunc(lockTimeout/2, unlockFirst)
		unlockSecond, err := Lock(env)
		testutil.Check(t, err)
		unlockSecond()
	})
}
