package redis_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// After a failed save, the server's memory may hold the only copy of its data.
func TestDoctorWarnsAgainstARestartAfterAFailedSave(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	s := driver.Open(t, server.URL())

	dir := fmt.Sprint(server.Must("CONFIG", "GET", "dir").([]any)[1])
	testutil.Check(t, os.RemoveAll(dir))
	server.Must("BGSAVE")
	testutil.Await(t, "the save fails", func() bool {
		info, _ := server.Info("persistence")
		return info["rdb_last_bgsave_status"] == "err"
	})

	backendtest.Findings(t, s, `(?m)^failed persistence: .*last save is err; .*do not restart the server until it has saved its data$`)
}
