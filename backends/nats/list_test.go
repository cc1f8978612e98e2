package nats

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// fill stores count documents in the bucket b, and returns their names in order.
func fill(t *testing.T, server *testserver.NATS, format string, count int) (names []string) {
	t.Helper()

	conn, err := nats.Connect(server.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	for i := range count {
		names = append(names, fmt.Sprintf(format, i))
		subject := "$KV.b." + toSubject.Replace(names[i])
		if i%1000 == 0 || i == count-1 { // wait until the stream has caught up
			_, err = conn.RequestWithContext(t.Context(), subject, []byte("v\n"))
		} else {
			err = conn.Publish(subject, []byte("v\n"))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return names
}

// A leaf node drops its link to the hub if a response exceeds its max_payload, which is 1 MB here.
func TestLongListingBehindLeafNode(t *testing.T) {
	t.Parallel()
	hub, leaf := testserver.StartNATSLeaf(t, "hub")
	s := initialised(t, "nats://"+leaf.Addr()+"/b?domain=hub")

	for _, c := range []struct {
		directory, name string
		count           int
		mayConsume      bool
	}{
		{"none/", "", 0, false},
		{"few/", "%06d", 10, false},
		{"short/", "%06d", 5000, false},
		{"long/", "%06d~" + strings.Repeat("x", 830), 1500, true},
		{"pages/", "%06d/" + strings.Repeat("x", 64), 2*streamPage + 1, true},
	} {
		want := fill(t, hub, c.directory+c.name, c.count)

		got, err := s.List(backendtest.Within(t, 30*time.Second), c.directory)
		if slices.Sort(got); err != nil || !slices.Equal(got, want) {
			t.Fatalf("List(%s) = %d names, %v; want %d", c.directory, len(got), err, len(want))
		}

		// A user who only reads may lack the permission to create a consumer.
		l, _ := s.connect(t.Context())
		if r, err := l.info(); err != nil || (r.State.Consumers > 0 && !c.mayConsume) {
			t.Errorf("after List(%s), the stream has %d consumers: %v", c.directory, r.State.Consumers, err)
		}
	}
}
