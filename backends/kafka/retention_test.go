package kafka

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

func testRetention(t *testing.T, k *testserver.Kafka) {
	with := func(topic, name, value string) *Store {
		k.Cluster().CreateTopic(topic, map[string]string{"message.timestamp.type": "LogAppendTime", name: value})
		return driver.Open(t, k.URL(topic))
	}
	hour, week := with("hour", "retention.ms", "3600000"), with("week", "retention.ms", "604800000")
	sized, endless := with("sized", "retention.bytes", "1000000"), with("endless", "retention.ms", "9223372036854775807")

	for i, c := range []struct {
		store            *Store
		ttl, doneAge     time.Duration
		runID            string
		refusal, warning string
	}{
		{store: hour},
		{store: hour, ttl: 2 * time.Hour, refusal: "only 1h0m0s, but this lease must be kept for 2h.*retention.ms=34646400000"},
		{store: hour, runID: "1", refusal: "the record of a completed run must be kept for 7d"},
		{store: week},
		{store: week, runID: "1", warning: "only 7d"},
		{store: week, runID: "1", doneAge: 7 * 24 * time.Hour},
		{store: sized, warning: "to save space"},
		{store: endless, runID: "1"},
	} {
		r := backendtest.Request(fmt.Sprint(i))
		r.TTL, r.RunID = cmp.Or(c.ttl, time.Minute), c.runID

		held, err := lease.New(c.store, backends.Options{Keep: backends.Keep{DoneAge: c.doneAge}}).Acquire(t.Context(), r)
		if c.refusal != "" || err != nil {
			backendtest.Fails(t, err, backendtest.Permanent, cmp.Or(c.refusal, "no error"))
			continue
		}

		if got := held.Grant().Warning; !strings.Contains(got, c.warning) || c.warning == "" && got != "" {
			t.Errorf("case %d: the warning is %q, want %q", i, got, c.warning)
		}
	}

	if remedy := sized.RetentionRemedy(time.Hour); strings.Contains(remedy, "retention.ms") {
		t.Errorf("the remedy for a size limit shortens the retention: %s", remedy)
	}

	err := lease.New(hour, backends.Options{}).Pause(t.Context(), "k", backends.Pause{By: "ann"})
	backendtest.Fails(t, err, backendtest.Permanent, "a pause without --for")
	backendtest.Findings(t, week, "\nfailed retention.ms: .*604800000")

	week.clock = time.Now().AddDate(0, 0, -4)
	old := put(t, week, "x/old", "")
	if items, _, err := week.Load(t.Context(), "x/old"); err != nil || items[0].Version == old {
		t.Errorf("after half of the retention, the document was not written again: %v", err)
	}
}
