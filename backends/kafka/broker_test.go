package kafka

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/segmentio/kafka-go/protocol"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// readFrame returns one request or response, including its length prefix.
func readFrame(c net.Conn) []byte {
	var size uint32
	if binary.Read(c, binary.BigEndian, &size) != nil {
		return nil
	}

	body, _ := io.ReadAll(io.LimitReader(c, int64(size)))

	return append(binary.BigEndian.AppendUint32(nil, size), body...)
}

func kindOf(request []byte) protocol.ApiKey {
	return protocol.ApiKey(binary.BigEndian.Uint16(request[4:]))
}

// relay is one connection through a proxy that forwards whole requests.
type relay struct{ client, broker net.Conn }

func (r relay) forward(request []byte) []byte {
	_, _ = r.broker.Write(request)
	return readFrame(r.broker)
}

// startRelay starts a proxy that calls serve for the response to each request, and returns its
// address.
func startRelay(t *testing.T, k *testserver.Kafka, serve func(r relay, request []byte) []byte) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	handle := func(client net.Conn) {
		defer client.Close()

		broker, err := net.Dial("tcp", k.Addr())
		if err != nil {
			return
		}
		defer broker.Close()

		for request := readFrame(client); request != nil; request = readFrame(client) {
			_, _ = client.Write(serve(relay{client: client, broker: broker}, request))
		}
	}

	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go handle(client)
		}
	}()

	return listener.Addr().String()
}

// Redpanda serves the next request while a write is still being replicated.
func testFetchOvertakesProduce(t *testing.T, k *testserver.Kafka) {
	driver.Init(t, k.URL("overtaken"))

	var writes atomic.Int32
	addr := startRelay(t, k, func(r relay, request []byte) []byte {
		if kindOf(request) != protocol.Produce {
			return r.forward(request)
		}

		writes.Add(1)
		fetched := r.forward(readFrame(r.client))

		return append(r.forward(request), fetched...)
	})

	put(t, driver.Open(t, "kafka://"+addr+"/overtaken"), "k/x", "")
	if n := writes.Load(); n != 2 {
		t.Errorf("reading the clock and making one change took %d writes, want 2", n)
	}
}

func testParameters(t *testing.T, k *testserver.Kafka) {
	driver.Init(t, k.URL("parameters"))

	addr := startRelay(t, k, func(r relay, request []byte) []byte {
		if !bytes.Contains(request, []byte("night-shift")) {
			t.Errorf("%v lacks the client id", kindOf(request))
		}

		if version := request[7]; kindOf(request) == protocol.Fetch && version < 10 {
			t.Errorf("Kafka 3 refuses Fetch %d on a topic with zstd", version)
		}

		return r.forward(request)
	})

	backendtest.Acquire(t, driver.Open(t, "kafka://"+addr+"/parameters?client_id=night-shift&partitions=8"), "k")
	backendtest.Sees(t, driver.Open(t, k.URL("parameters")), 1)
}

func testCompressedTopic(t *testing.T, k *testserver.Kafka) {
	k.Cluster().CreateTopic("zstd", map[string]string{"message.timestamp.type": "LogAppendTime", "compression.type": "zstd"})

	backendtest.Release(t, backendtest.Acquire(t, driver.Open(t, k.URL("zstd")), "k"))
}

func testHangingBroker(t *testing.T, k *testserver.Kafka) {
	driver.Init(t, k.URL("hanging"))

	backendtest.PassesSilentServer(t, k.Addr(), func(hosts string) backends.Store {
		return driver.Open(t, "kafka://"+hosts+"/hanging")
	})
}

// testJobUser tests a user that has only the Read and Write permissions, and credentials only for
// SCRAM-SHA-256.
func testJobUser(t *testing.T, k *testserver.Kafka) {
	k.Cluster().Allow("job256", "locks", testserver.AllowRead)
	k.Cluster().Allow("job256", "locks", testserver.AllowWrite)
	_, rest, _ := strings.Cut(k.URL("locks"), "@")

	s, rotate := driver.OpenWithPasswordFile(t, "kafka://job256@"+rest, "outdated")
	backendtest.Refuses(t, s, backendtest.Permanent, "authentication failed")
	if err := backendtest.Try(t.Context(), s, "early"); !errors.Is(err, backends.ErrLogin) {
		t.Errorf("before the file has changed: %v", err)
	}

	rotate("4")
	backendtest.Acquire(t, s, "job")
	snapshottest.Lifecycle(t, s, "live")
	backendtest.Findings(t, s, "^advice settings: not checked.*DescribeConfigs.*$")

	refuses(t, "kafka://job256:4@"+rest+"&sasl=scram-sha-512", backendtest.Permanent, "authentication failed")
}

func TestPlainIsTheLastResort(t *testing.T) {
	for offered, want := range map[string]string{
		"PLAIN":                             "PLAIN",
		"PLAIN SCRAM-SHA-256":               "SCRAM-SHA-256",
		"PLAIN SCRAM-SHA-256 SCRAM-SHA-512": "SCRAM-SHA-512 SCRAM-SHA-256",
		"AWS_MSK_IAM OAUTHBEARER":           "",
	} {
		if got := strings.Join(usable(strings.Fields(offered)), " "); got != want {
			t.Errorf("usable(%s) = %q, want %q", offered, got, want)
		}
	}
}
