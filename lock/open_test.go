package lock_test

import (
	"errors"
	"path"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/lock"
)

// Package lock reads no config file, so the error for an invalid URL must not suggest using a
// configured backend name.
func TestOpenErrorSuggestsURL(t *testing.T) {
	_, err := lock.Open(sqlite.Open, "prod")
	if err == nil || !strings.HasSuffix(err.Error(), "use scheme://host/path") {
		t.Errorf("got %v", err)
	}
}

func TestEachStoreRefusesTheURLsOfTheOthers(t *testing.T) {
	nameOf := func(open backends.OpenFunc) string {
		return path.Base(runtime.FuncForPC(reflect.ValueOf(open).Pointer()).Name())
	}

	for own, open := range drivers.ByScheme {
		for other, right := range drivers.ByScheme {
			// The quorum driver passes each server's URL to the underlying Redis driver, so it
			// accepts Redis URLs too.
			inQuorum := strings.HasSuffix(own, "+quorum") && strings.HasPrefix(other, "redis")
			if inQuorum || nameOf(open) == nameOf(right) {
				continue
			}

			_, err := lock.Open(open, other+"://127.0.0.1:1/jobs")
			if wrong, ok := errors.AsType[*backends.UsageError](err); !ok || !strings.HasSuffix(wrong.Why, "does not support this URL scheme") {
				t.Errorf("%s with %s://: %v", nameOf(open), other, err)
			}
		}
	}
}

func TestUnknownSchemeIsLeftToDriver(t *testing.T) {
	client, err := lock.Open(redis.Open, "valkey://127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	client.Close()
}
