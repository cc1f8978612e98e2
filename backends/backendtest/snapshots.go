package backendtest

import (
	"context"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// testHangingSnapshot drops the response to a snapshot's request, and leaves the connection open.
func testHangingSnapshot(t *testing.T, p *testserver.Proxy, s backends.Store) {
	defer p.Heal()

	snapshottest.SurvivesFault(t, s, "hanging-snapshot", func(save func(context.Context) error) {
		lost := p.LoseReply("", testserver.KeepOpen)

		// On a busy host the timeout can pass before the proxy has a reply to drop, so it doubles
		// whenever it passes. Some clients recover by themselves, so ignore the error.
		timeout := 100 * time.Millisecond
		Await(t, "a snapshot to hang", func() bool {
			ctx := Within(t, timeout)
			if _ = save(ctx); retry.Ended(ctx) != nil {
				timeout *= 2
			}
			return lost()
		})
	})
}
