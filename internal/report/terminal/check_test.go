package terminal

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
)

func TestCheckGivesTheCautionAboutDatesOnce(t *testing.T) {
	f := newFleet(t)
	for _, key := range []string{"a", "b", "c"} {
		job := installed(at9)
		job.Key = key
		f.tell(job)
	}

	_, report := f.at("1 12:00").check(config.Config{})
	before, after, _ := strings.Cut(report, schedule.RetryCaution)
	if strings.Contains(before, "lockrun retry") || strings.Count(after, "lockrun retry") != 3 || strings.Contains(after, schedule.RetryCaution) {
		t.Errorf("the report is: %s", report)
	}
}
