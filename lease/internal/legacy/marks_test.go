package legacy_test

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

func TestSuccessesCopiedByOlderVersionAreDone(t *testing.T) {
	s := memory.New(nil)
	b := host(s)
	for i := range 30 {
		rec := backends.Record{Key: "k", RunID: fmt.Sprint(i), Outcome: backends.Succeeded, Backend: "redis://r"}
		testutil.Check(t, b.Record(t.Context(), rec))
		Rewritten(t, s, func(text string) string {
			return regexp.MustCompile(`"runs":\{.*?\}\},|,"unmarked":\d+`).ReplaceAllString(text, "")
		})
	}

	for id, want := range map[string]string{"0": "done", "29": "done", "30": ""} {
		if err := core.Of(b).Probe(t.Context(), core.Plain(Request(id))); DescribeError(err) != want {
			t.Errorf("run %s: %v", id, err)
		}
	}
}
