package redis_test

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// testClusterPages checks that pages are complete, whether their names are spread over many hash
// tags or share one.
func testClusterPages(t *testing.T, s backends.Store) {
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprintf("x/%d/1", i), fmt.Sprintf("x/5crowd/%d", i))
	}
	slices.Sort(want)

	for _, name := range want {
		if _, _, err := s.Swap(t.Context(), name, "", nil); err != nil {
			t.Fatal(err)
		}
	}

	after := ""
	for page := range slices.Chunk(want, 30) {
		got, err := documents.ListFrom(t.Context(), s, "x/", after, 30)
		if err != nil || !slices.Equal(got, page) {
			t.Errorf("ListFrom after %q = %q, %v", after, got, err)
		}
		after = page[len(page)-1]
	}
}

// Leases work at each step of a slot migration. The hash tag in the prefix puts all documents into
// the migrating slot.
func testMovingSlot(t *testing.T, c *testserver.Cluster) {
	const prefix = "{moving}"
	open := driver.Opener(t, c.URL()+"?prefix="+prefix)
	held := backendtest.Acquire(t, open(), "k")

	source, target := c.MasterOf(prefix), c.MasterOf("0")
	for i := 1; target == source; i++ {
		target = c.MasterOf(fmt.Sprint(i))
	}
	host, port, _ := net.SplitHostPort(target.Addr())
	slot := fmt.Sprint(source.Must("CLUSTER", "KEYSLOT", prefix))

	target.Must("CLUSTER", "SETSLOT", slot, "IMPORTING", fmt.Sprint(source.Must("CLUSTER", "MYID")))
	source.Must("CLUSTER", "SETSLOT", slot, "MIGRATING", fmt.Sprint(target.Must("CLUSTER", "MYID")))

	for i, key := range source.Must("CLUSTER", "GETKEYSINSLOT", slot, "10").([]any) {
		source.Must("MIGRATE", host, port, fmt.Sprint(key), "0", "5000")

		if err := held.Renew(t.Context(), backendtest.Request("k").TTL); err != nil {
			t.Fatalf("after %s has moved: %v", key, err)
		}
		if err := backendtest.Try(t.Context(), open(), "k"); !errors.As(err, new(*backends.HeldError)) {
			t.Errorf("a rival got %v", err)
		}

		backendtest.Release(t, backendtest.Acquire(t, open(), fmt.Sprint("new", i)))
		backendtest.Sees(t, open(), i+2)
	}

	id := fmt.Sprint(target.Must("CLUSTER", "MYID"))
	target.Must("CLUSTER", "SETSLOT", slot, "NODE", id)
	source.Must("CLUSTER", "SETSLOT", slot, "NODE", id)
	c.NewMasterOf(prefix, source)

	backendtest.Renew(t, held)
}

func TestRedirectAddresses(t *testing.T) {
	for named, dialled := range map[string]string{"::1:1": `\[::1\]:1: `, ":1": "127.0.0.1:1: "} {
		s := driver.Open(t, "redis+cluster://"+answering(t, "-MOVED 1 "+named))
		backendtest.Refuses(t, s, backendtest.Temporary, dialled)
	}
}

// Managed services put a whole cluster behind one address.
func TestClusterOfOneNode(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{Args: []string{"--cluster-enabled", "yes"}})
	server.Must("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	backendtest.Await(t, "the cluster", func() bool {
		return strings.Contains(fmt.Sprint(server.Must("CLUSTER", "INFO")), "cluster_state:ok")
	})

	plain := driver.Open(t, server.URL())
	backendtest.Refuses(t, plain, backendtest.Permanent, "CROSSSLOT.*use redis.cluster://")
	backendtest.Findings(t, plain, "failed write: .*use redis.cluster://")

	backendtest.Acquire(t, driver.Open(t, "redis+cluster://"+server.Addr()), "k")
}

func TestTwoSchemesDoNotSplitALock(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	plain, cluster := driver.Open(t, server.URL()), driver.Open(t, "redis+cluster://"+server.Addr())

	backendtest.Acquire(t, plain, "a")
	backendtest.Fails(t, backendtest.Try(t.Context(), cluster, "a"), backendtest.Permanent, "URL scheme redis://; use the same")
	backendtest.Findings(t, cluster, "advice scheme: .*redis://")

	backendtest.Acquire(t, cluster, "b")
	backendtest.Fails(t, backendtest.Try(t.Context(), plain, "b"), backendtest.Permanent, "URL scheme redis.cluster://; use the same")
	backendtest.Findings(t, plain, "advice scheme: .*redis.cluster://")
}
