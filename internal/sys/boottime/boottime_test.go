//go:build unix

package boottime

import (
	"math"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestNowAdvancesWithRealTime(t *testing.T) {
	outer, began := time.Now(), Now()
	time.Sleep(30 * time.Millisecond)
	if d, most := Now()-began, time.Since(outer); d < 30*time.Millisecond || d > 2*most {
		t.Errorf("%v elapsed on the boot clock, but %v on Go's clock", d, most)
	}
}

func TestNowIsTheHostsUptime(t *testing.T) {
	text, err := os.ReadFile("/proc/uptime")
	if err != nil || runtime.GOOS != "linux" {
		t.Skip("no /proc/uptime on this system")
	}
	up, err := strconv.ParseFloat(strings.Fields(string(text))[0], 64)
	if err != nil {
		t.Fatal(err)
	}
	if d := math.Abs(up - Now().Seconds()); d > 5 {
		t.Errorf("Now differs from /proc/uptime by %.2f s", d)
	}
}

func TestBootIDIsStable(t *testing.T) {
	if runtime.GOOS == "linux" && BootID() == "" {
		t.Error("no boot id on Linux")
	}
	if readBootID() != BootID() {
		t.Error("the boot id changed")
	}
}
