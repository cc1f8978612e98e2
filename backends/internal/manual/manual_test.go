package manual

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestProceduresExist(t *testing.T) {
	for _, link := range []string{Move, Replace, Restore, PostgresFailover, MySQLFailover, RedisFailover} {
		page, anchor, _ := strings.Cut(link, "#")
		heading := "\n## " + strings.ReplaceAll(anchor, "-", " ") + "\n"
		if !strings.Contains(strings.ToLower(testutil.ReadFile(t, "../../..", page)), heading) {
			t.Errorf("%s has no heading %q", page, heading)
		}
	}
}
