package sim

import (
	"context"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// identicalRequests is a process whose goroutines send the same request with the same deadline, and
// then a different request each. This happens with the keys of one run, and with the two retry
// loops of a late report.
type identicalRequests struct{}

func (identicalRequests) start() time.Duration { return 0 }

func (identicalRequests) play(w *world) {
	p := newProcess(w, "twins", "", Mishap{})

	p.launch(func(*storeset.Set) {
		store := p.clients[0].connection
		ctx, cancel := context.WithTimeout(p.ctx, time.Second)
		defer cancel()

		for _, own := range []string{"a", "b", "c", "d"} {
			go func() {
				_, _, _ = store.Load(ctx, "shared")
				_, _, _ = store.Load(p.ctx, own)
			}()
			time.Sleep(time.Millisecond)
		}
		time.Sleep(2 * time.Second)
	})
}

func TestIdenticalRequestsTimeOutDeterministically(t *testing.T) {
	plan := Plan{Steps: []Step{Outage{For: 500 * ms, Silent: true}, identicalRequests{}}}

	first := Play(t, plan).Trace
	for range 20 {
		if again := Play(t, plan).Trace; again != first {
			t.Fatalf("the same plan produced different traces:\n%s\n%s", first, again)
		}
	}
}
