package backoff

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottleRetriesBeforeAnyDeadlineWithinItsBudget(t *testing.T) {
	for deadline := time.Second; deadline < 5*time.Minute; deadline += 1700 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			ctx := WithDeadline(WithDeadline(t.Context(), deadline), deadline+11*time.Second)

			var throttle Throttle
			var sent []time.Duration
			var lastInTime time.Duration
			for start := time.Now(); time.Since(start) < 8*time.Minute; time.Sleep(Limit(ctx, time.Second)) {
				if !throttle.Allows(ctx) {
					continue
				}

				throttle.Rejected()
				sent = append(sent, time.Since(start))
				if time.Since(start) < deadline {
					lastInTime = time.Since(start)
				}
			}

			for i := 3; i < len(sent); i++ {
				if sent[i]-sent[i-3] < 2*time.Minute {
					t.Fatalf("deadline %v: four attempts within two minutes: %v", deadline, sent)
				}
			}

			budgetUsed := deadline > 110*time.Second && deadline <= 2*time.Minute
			if !budgetUsed && deadline-lastInTime > min(3*time.Second, deadline/2) {
				t.Errorf("no attempt shortly before %v: %v", deadline, sent)
			}
		})
	}
}
