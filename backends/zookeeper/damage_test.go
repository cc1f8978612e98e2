package zookeeper

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// administer sends steps in one transaction, as an administrator would with another client.
func administer(t *testing.T, s *Store, steps ...request) {
	t.Helper()

	responses, err := s.roundTrip(t.Context(), multi(steps...))
	if err != nil {
		t.Fatal(err)
	}

	if errCode, _ := result(responses[0]); errCode != 0 {
		t.Fatalf("error %d", errCode)
	}
}

func childrenOf(t *testing.T, s *Store, name string) []string {
	t.Helper()

	responses, _, err := s.read(t.Context(), readRequest(opChildren, s.path(name), 0))
	if err != nil {
		t.Fatal(err)
	}

	return children(responses[0].body)
}

func document(t *testing.T, s *Store, name string) backends.Item {
	t.Helper()

	items, _, err := s.Load(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}

	return items[0]
}

// deleteAll deletes a node and its children, but leaves its sibling marker.
func deleteAll(t *testing.T, s *Store, name string) {
	t.Helper()

	for _, child := range childrenOf(t, s, name) {
		administer(t, s, remove(s.path(name+"/"+child)))
	}

	administer(t, s, remove(s.path(name)))
}

// siblingOnly writes like release 0.2.0, which uses only a node's sibling marker.
type siblingOnly struct {
	*Store
	t *testing.T
}

func (s siblingOnly) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	at := s.path(name)
	first := remove(at + "." + version)
	if version == "" {
		first = create(at, false)
	}

	if _, err := s.roundTrip(ctx, s.createParents(name)...); err != nil {
		s.t.Fatal(err)
	}

	next, stamped := documents.Stamp(data)
	administer(s.t, s.Store, first, create(at+"."+next, false), set(at, string(stamped)))

	return document(s.t, s.Store, name), time.Now(), nil
}

func testDeletedNode(t *testing.T, server *testserver.ZooKeeper) {
	s := driver.Init(t, server.URL("/deleted"))
	older := siblingOnly{Store: s, t: t}

	for key, rival := range map[string]backends.Store{"same": s, "older": older} {
		first := backendtest.Acquire(t, s, key)
		deleteAll(t, s, "k/"+key)
		second := backendtest.Acquire(t, rival, key)

		if err := first.Renew(t.Context(), time.Hour); !errors.Is(err, backends.ErrLost) {
			t.Errorf("with a rival of the %s release, the first holder's Renew = %v, want ErrLost", key, err)
		}

		backendtest.Release(t, second)
	}

	if nodes := childrenOf(t, s, "k"); len(nodes) != 4 {
		t.Errorf("two keys have the nodes %v", nodes)
	}

	// A holder of the older release does not notice the deletion, so the newer holder must lose its
	// lease.
	first := backendtest.Acquire(t, older, "blind")
	deleteAll(t, s, "k/blind")
	second := backendtest.Acquire(t, s, "blind")
	backendtest.Renew(t, first)

	if err := second.Renew(t.Context(), time.Hour); !errors.Is(err, backends.ErrLost) {
		t.Errorf("the overwritten holder got %v", err)
	}
}

func testDeletedMarker(t *testing.T, server *testserver.ZooKeeper) {
	s := driver.Init(t, server.URL("/markers"))
	held := backendtest.Acquire(t, s, "k")

	for _, marker := range []string{"k/k.", "k/k/"} {
		version := document(t, s, "k/k").Version
		administer(t, s, remove(s.path(marker+version)))

		backendtest.Sees(t, s, 1)

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(50*time.Millisecond, cancel)
		if err := s.Watch(ctx, "k/k", version); err == nil {
			t.Error("Watch returned without a change")
		}

		if err := held.Renew(backendtest.Within(t, 10*time.Second), time.Hour); err != nil {
			t.Fatalf("without %s: %v", marker, err)
		}
	}
}

// The old and the current release write alternately, and Delete leaves neither markers nor
// directories behind.
func testMixedWriters(t *testing.T, server *testserver.ZooKeeper) {
	s := driver.Init(t, server.URL("/mixed"))
	older := siblingOnly{Store: s, t: t}
	names := []string{"w/x/1", "r/x/1/id", "k/x"}

	for _, writer := range []backends.Store{older, s, s, older, s, older} {
		for _, name := range names {
			if _, _, err := writer.Swap(t.Context(), name, document(t, s, name).Version, nil); err != nil {
				t.Fatal(err)
			}
		}
	}

	if err := s.Delete(t.Context(), names...); err != nil {
		t.Fatal(err)
	}

	for _, dir := range []string{"k", "r", "w"} {
		if left := childrenOf(t, s, dir); left != nil {
			t.Errorf("%s still has %v", dir, left)
		}
	}
}
