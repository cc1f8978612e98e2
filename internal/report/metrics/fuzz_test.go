package metrics

import (
	"maps"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzTotals checks that adding a run to a metrics file loses no sample, whatever the run's key.
func FuzzTotals(f *testing.F) {
	f.Add("backup", "# TYPE lockrun_runs_total counter\n"+`lockrun_runs_total{key="backup",outcome="failed"} 3`+"\n")
	f.Add("a\"} \\\n", `lockrun_future{key="a\"} b"} 1.5e300`)

	f.Fuzz(func(t *testing.T, key, text string) {
		var totals *Totals
		var err error
		fuzztest.LimitMemory(t, len(text), func() { totals, err = ParseTotals(text) })
		if err != nil {
			return
		}

		totals.Count(backends.Record{Key: key, Outcome: backends.Failed, ExitCode: new(1)}, Measures{})
		written := totals.Text()
		if again, err := ParseTotals(string(written)); err != nil || !maps.Equal(again.values, totals.values) {
			t.Errorf("the samples changed in a round trip (error: %v):\n%s", err, written)
		}
	})
}
