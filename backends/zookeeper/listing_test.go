package zookeeper

import (
	"bytes"
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// Long names make the listing exceed 64 MiB with few nodes.
func TestLongListing(t *testing.T) {
	t.Parallel()
	z := testserver.StartZooKeeper(t, testserver.ZooKeeperConfig{Heap: "1g"})
	driver.Init(t, z.URL("/long"))
	s := driver.OpenWith(t, z.URL("/long"), backends.Options{Timeout: time.Minute})

	administer(t, s, create("/long/r", false))
	for i := range 70 { // a name with a dot is a marker, which List does not descend into
		administer(t, s, create("/long/r/"+strings.Repeat("x", 1_000_000+i)+".1", false))
	}
	if _, _, err := s.Swap(t.Context(), "r/document", "", nil); err != nil {
		t.Fatal(err)
	}

	if names, err := s.List(backendtest.Within(t, time.Minute), "r/"); err != nil || !slices.Equal(names, []string{"r/document"}) {
		t.Errorf("List = %.20q, %v", names, err)
	}
}

// slowServer sends its stream at 1 MiB per second.
type slowServer struct {
	stream []byte
	dials  atomic.Int32
}

func (s *slowServer) DialContext(ctx context.Context, _, _ string) (net.Conn, error) {
	s.dials.Add(1)
	client, server := net.Pipe()
	go io.Copy(io.Discard, server)
	go func() {
		for chunk := range slices.Chunk(s.stream, 1<<17) {
			if retry.Sleep(ctx, time.Second/8) {
				_, _ = server.Write(chunk)
			}
		}
	}()

	return client, nil
}

func TestLongResponseIsAwaitedWhileItArrives(t *testing.T) {
	stream := slices.Concat(frame(0, 0, nil), frame(1, 0, make([]byte, 8<<20)))

	for _, stalls := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			server := &slowServer{stream: stream}
			if stalls {
				server.stream = stream[:4<<20]
			}
			c := newClient([]string{"h"}, nil, func() []byte { return nil }, 4*time.Second)
			c.dialer = server
			defer c.Close()

			_, err := c.roundTrip(t.Context(), remove("/a"))
			if (err != nil) != stalls || !stalls && server.dials.Load() != 1 {
				t.Errorf("stalls = %t: %v after %d connections", stalls, err, server.dials.Load())
			}
		})
	}
}

func TestLongResponseNeedsAHandshake(t *testing.T) {
	if err := new(conn).read(bytes.NewReader([]byte("HTTP/1.1 400 Bad Request\r\n")), nil); err != errNotZooKeeper {
		t.Error(err)
	}
}
