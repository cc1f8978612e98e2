package invocation

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
)

// Without -b, the suggested command would initialize the local store instead.
func TestRemedyNamesTheStore(t *testing.T) {
	inv := &Invocation{Cfg: &config.Config{Backends: []config.Store{{URL: "nats://jobs:hunter2@mq/locks"}}, BackendsFlagged: true}}

	for remedy, want := range map[string]string{
		"run lockrun init": "no bucket; run lockrun init -b nats://jobs@mq/locks",
		"":                 "no bucket",
	} {
		if got := inv.StoreFailure(backends.Permanent("no bucket", remedy)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
