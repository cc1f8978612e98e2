package redis_test

import (
	"net"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestAReadReconnectsAfterAFailoverBehindAProxy(t *testing.T) {
	t.Parallel()
	demoted, promoted := testserver.StartRedis(t, testserver.RedisConfig{}), testserver.StartRedis(t, testserver.RedisConfig{})
	proxy := testserver.StartProxy(t, demoted.Addr())

	store := driver.Open(t, "redis://"+proxy.Addr())
	if _, _, err := store.Load(t.Context(), "k/a"); err != nil {
		t.Fatal(err)
	}

	host, port, _ := net.SplitHostPort(promoted.Addr())
	demoted.Must("REPLICAOF", host, port)
	if _, _, err := store.Load(t.Context(), "k/a"); err == nil {
		t.Fatal("a replica's data was accepted")
	}

	proxy.Redirect(promoted.Addr())
	if _, _, err := store.Load(t.Context(), "k/a"); err != nil {
		t.Fatal(err)
	}
}
