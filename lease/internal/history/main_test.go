package history_test

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

func TestMain(m *testing.M) {
	boottime.Simulate(func() time.Duration { return time.Duration(time.Now().UnixNano()) }) // follow synctest's fake clock
	m.Run()
}
