package sqldb_test

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestABlockedHostIsAnOutage(t *testing.T) {
	t.Parallel()
	addr := backendtest.Answering(t, "\x12\x00\x00\x00\xff\x69\x04Host is blocked")

	_, _, err := driver.Open(t, "mysql://u@"+addr+"/db").Load(backendtest.Within(t, time.Minute), "k/a")
	backendtest.Fails(t, err, backendtest.Temporary, "error 1129.*max_connect_errors.*docs/backends/mysql.md#blocked-hosts")

	if !strings.Contains(testutil.ReadFile(t, "../../docs/backends/mysql.md"), "\n## Blocked hosts\n") {
		t.Error("the manual lacks the section that the error links to")
	}
}
