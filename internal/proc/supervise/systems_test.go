//go:build unix

package supervise

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

// The values are those of each system's sys/wait.h and signal.h.
func TestWaitStatusOfEachSystem(t *testing.T) {
	for _, c := range []struct {
		system string
		status syscall.WaitStatus
		want   change
		signal syscall.Signal
	}{
		{"linux", 0xffff, childContinued, 0},
		{"linux", 0x137f, childStopped, 19}, // SIGSTOP
		{"linux", 0x147f, childStopped, 20}, // SIGTSTP
		{"linux", 0x0009, childEnded, 0},
		{"linux", 0xff00, childEnded, 0},

		{"darwin", 0x137f, childContinued, 0},
		{"darwin", 0x117f, childStopped, 17}, // SIGSTOP
		{"darwin", 0x127f, childStopped, 18}, // SIGTSTP
		{"darwin", 0x0083, childEnded, 0},    // SIGQUIT, with a core dump
		{"darwin", 0x1300, childEnded, 0},

		{"freebsd", 0x0013, childContinued, 0},
		{"freebsd", 0x117f, childStopped, 17}, // SIGSTOP
		{"freebsd", 0x157f, childStopped, 21}, // SIGTTIN
		{"freebsd", 0x000f, childEnded, 0},
		{"freebsd", 0x7f00, childEnded, 0},
		{"freebsd", 0, childEnded, 0},

		{"openbsd", 0, childEnded, 0},
	} {
		if got, sig := changeOf(c.system, c.status); got != c.want || sig != c.signal {
			t.Errorf("%+v: got %v and signal %d", c, got, sig)
		}
	}
}

// signalsFor must not pass out-of-range signal numbers, because signal.Ignored uses the number as
// an index into a fixed-size table without validating it.
func TestSignalsStayInsideGosTable(t *testing.T) {
	words := 3
	if portable {
		words = 1 // as on macOS
	}
	table := make([]uint32, words)
	table[0] = 1<<1 | 1<<31

	got := signalsFor(func(sig syscall.Signal) bool { return table[sig/32]&(1<<(sig%32)) != 0 })
	if want := guard.SignalSet(1 | 1<<30); got != want {
		t.Errorf("got %b, want %b", got, want)
	}
}

func TestGapsOfEachSystem(t *testing.T) {
	for system, c := range map[string]struct {
		abilities
		want []string
	}{
		"Linux":   {abilities{linux: true, proc: true, subreaper: true, deathSignal: true}, nil},
		"macOS":   {abilities{}, []string{"process group", "both killed"}},
		"FreeBSD": {abilities{deathSignal: true}, []string{"process group"}},
	} {
		gaps := c.gaps()
		for _, want := range c.want {
			if !strings.Contains(fmt.Sprint(gaps), want) {
				t.Errorf("%s: %q lacks %q", system, gaps, want)
			}
		}
		if len(gaps) != len(c.want) {
			t.Errorf("%s: got %q, want %q", system, gaps, c.want)
		}
	}
}
