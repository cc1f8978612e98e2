package zookeeper

import (
	"errors"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func withLogin(url, login string) string { return strings.Replace(url, "://", "://"+login+"@", 1) }

func testSharedParent(t *testing.T, server *testserver.ZooKeeper) {
	driver.Init(t, withLogin(server.URL("/apps/one"), "ann:secret"))
	snapshottest.Lifecycle(t, driver.Init(t, withLogin(server.URL("/apps/two"), "bob:secret")), "live")

	backendtest.Refuses(t, driver.Open(t, server.URL("/apps/one")), backendtest.Permanent, "without authentication")
}

func testRotatedPassword(t *testing.T, server *testserver.ZooKeeper) {
	driver.Init(t, withLogin(server.URL("/rotated"), "me:new"))

	s, rotate := driver.OpenWithPasswordFile(t, withLogin(server.URL("/rotated"), "me"), "old")
	backendtest.Refuses(t, s, backendtest.Permanent, "check the user name and password")
	if err := backendtest.Try(t.Context(), s, "early"); !errors.Is(err, backends.ErrLogin) {
		t.Errorf("before the file has changed: %v", err)
	}

	rotate("new")
	backendtest.Acquire(t, s, "k")
}

func testHangingServer(t *testing.T, server *testserver.ZooKeeper) {
	driver.Init(t, server.URL("/hanging"))

	backendtest.PassesSilentServer(t, server.Addr(), func(hosts string) backends.Store {
		return driver.Open(t, "zookeeper://"+hosts+"/hanging")
	})
}

func testDoctor(t *testing.T, server *testserver.ZooKeeper) {
	backendtest.Findings(t, driver.Open(t, server.URL("/doctor/x")), "failed chroot: .*lockrun init")

	s := driver.Init(t, server.URL("/doctor/x"))
	backendtest.Findings(t, s, "^$")

	const quota = "/zookeeper/quota/doctor"
	administer(t, s, create(quota, false), create(quota+"/zookeeper_limits", false),
		set(quota+"/zookeeper_limits", "count=3,bytes=-1"), create(quota+"/zookeeper_stats", false))
	backendtest.Findings(t, s, "^advice size: /doctor uses 100% of its quota; run lockrun prune")

	const opSetACL, readOnly = 7, 1
	acl := appendString(appendString(appendInt32(appendInt32(appendString(nil, s.path("clock")), 1), readOnly), "world"), "anyone")
	if _, err := s.roundTrip(t.Context(), request{op: opSetACL, body: appendInt32(acl, anyVersion)}); err != nil {
		t.Fatal(err)
	}

	asDoctor := driver.OpenWith(t, server.URL("/doctor/x"), backends.Options{ReadOnly: true})
	backendtest.Findings(t, asDoctor, "^failed write: .*\nfailed rights: ")
}

func TestServerThatRequiresSASL(t *testing.T) {
	t.Parallel()
	server := testserver.StartZooKeeper(t, testserver.ZooKeeperConfig{RequireSASL: true})

	err := backendtest.Try(t.Context(), driver.Open(t, server.URL("/x")), "k")
	// The server's response races with the closing of the connection.
	backendtest.Fails(t, err, backends.IsPermanent(err), "SASL")
}

func TestThrottlingIsATemporaryError(t *testing.T) {
	backendtest.Fails(t, new(Store).refused(codeThrottled), backendtest.Temporary, "error -127")
}

func TestAFullQuotaIsATemporaryError(t *testing.T) {
	backendtest.Fails(t, new(Store).refused(codeOverQuota), backendtest.Temporary, "quota")
}
