package testscripts

import (
	"strings"
	"testing"
	"time"
)

// The line was converted while the host used UTC, and cron now starts it by Tokyo's clock.
func TestStartOnTimeInTheHostsZoneSaysToApplyAgain(t *testing.T) {
	t.Parallel()
	inTokyo := time.Now().UTC().Add(9 * time.Hour)
	line := []string{"--key", "k", "--schedule", cronAt(inTokyo, "CRON_TZ=UTC 0 2 * * *"), "--", "true"}

	h := exampleHost(t)
	h.lockrun(0, line...)

	const begin, remedy = "lockrun: warning: nothing ran", "match the times at which the job is started"
	h.with("TZ=Asia/Tokyo").lockrun(76, line...).
		wantsMessage(begin, remedy, "on time in this host's time zone, Asia/Tokyo", "lockrun crontab --apply", "once all hosts have the same time zone")

	offInBoth := h.with("TZ=Asia/Kathmandu").lockrun(76, line...).wantsMessage(begin, remedy).stderr()
	if strings.Contains(offInBoth, "Kathmandu") || strings.Contains(offInBoth, "--apply") {
		t.Errorf("got %s", offInBoth)
	}
}
