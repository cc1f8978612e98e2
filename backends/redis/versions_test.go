package redis_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestVersionsNeedsAnExtraPermission(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})
	server.Must("SET", "lockrun:k/foreign", "a value")

	s := driver.Open(t, server.URL()).(*redis.Store)
	written, _, err := s.Swap(t.Context(), "k/k", "", []byte("data"))
	if err != nil {
		t.Fatal(err)
	}

	versions, _, err := s.Versions(t.Context(), "k/absent", "k/k", "k/foreign")
	if want := []string{"", written.Version, "\n"}; err != nil || !slices.Equal(versions, want) {
		t.Errorf("Versions = %q, %v; want %q", versions, err, want)
	}

	limited := driver.Open(t, addUser(server, "lockrun", layout1ACL)).(*redis.Store)
	if _, _, err := limited.Versions(t.Context(), "k/k"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("without the permission, Versions = %v, want ErrUnsupported", err)
	}
}
