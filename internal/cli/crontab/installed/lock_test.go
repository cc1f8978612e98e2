package installed

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLockWaitsForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := []string{"HOME=" + t.TempDir()}
		unlockFirst, err := Lock(env)
		check(t, err)

		if _, err := Lock(env); err == nil {
			t.Fatal("the lock was granted twice")
		}

		time.AfterFunc(lockTimeout/2, unlockFirst)
		unlockSecond, err := Lock(env)
		check(t, err)
		unlockSecond()
	})
}
