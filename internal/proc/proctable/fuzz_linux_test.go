package proctable

import (
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzProcFiles checks the parsers of /proc/PID/stat and /proc/self/mounts. Any user can choose a
// command name, and some can add a mount.
func FuzzProcFiles(f *testing.F) {
	const fields = ") S 2 3 4 0 -1 4194304 90 0 0 0 0 0 0 0 20 0 1 0 500 5894144 229\n"

	f.Add("7 (sh" + fields)
	f.Add("a) Z 1 1 1 (\n")
	f.Add("proc /proc proc rw,gid=5,hidepid=invisible 0 0\n")

	f.Fuzz(func(t *testing.T, text string) {
		fuzztest.LimitMemory(t, len(text), func() {
			parseStat(7, []byte(text))
			hidesFrom([]byte(text), []int{5})
		})

		want := Process{PID: 7, Parent: 2, Group: 3, Session: 4, Start: 500 * Tick}
		if got, ok := parseStat(7, []byte("7 ("+text+fields)); !ok || got != want {
			t.Errorf("with the command name %q, got %+v, want %+v", text, got, want)
		}
		if !hidesFrom([]byte(text+"\nproc /proc proc rw,hidepid=2 0 0\n"), []int{5}) {
			t.Errorf("the earlier mounts %q override the last mount of /proc", text)
		}
	})
}
