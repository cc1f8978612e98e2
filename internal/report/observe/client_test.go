package observe

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/dial"
)

// slowLookup is how long the name server ignores queries. It exceeds exportTimeout.
const slowLookup = exportTimeout + 100*time.Millisecond

// nameServer is an in-memory name server that resolves every name to 127.0.0.1, but drops the
// queries for a name until slowLookup after the first.
type nameServer struct{ firstQuery sync.Map }

func (s *nameServer) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go s.serve(server)
	return client, nil
}

func (s *nameServer) serve(conn net.Conn) {
	defer conn.Close()
	defer io.Copy(io.Discard, conn)

	packet := make([]byte, 1024)
	if _, err := conn.Read(packet); err != nil {
		return
	}

	const headerSize, typeA = 12, 1
	query := packet[2:]
	nameEnd := headerSize + bytes.IndexByte(query[headerSize:], 0) + 1

	first, _ := s.firstQuery.LoadOrStore(string(query[headerSize:nameEnd]), time.Now())
	if time.Since(first.(time.Time)) < slowLookup {
		return
	}

	reply := query[:nameEnd+4]
	copy(reply[2:], []byte{0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}) // a response with one question
	if binary.BigEndian.Uint16(query[nameEnd:]) == typeA {
		reply[7] = 1 // and one answer
		reply = append(reply, 0xc0, headerSize, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
}

func TestASpanOutlastsASlowLookupWithoutUsingTheStoresAllowance(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()

	stores := dial.WithAllowance(t.Context())
	ctx, _ := manualTimeout(t)

	to, _ := newCollector(strings.Replace(server.URL, "127.0.0.1", "collector.test.", 1), nil)
	if err := to.export(ctx, nil); err != nil {
		t.Error(err)
	}
	if used := dial.AllowanceUsed(stores); used != 0 {
		t.Errorf("the lookup used %v of the stores' allowance", used)
	}
}

func TestTheClientUsesHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	client := newClient()
	client.Transport.(*http.Transport).TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()

	response, err := client.Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	if response.ProtoMajor != 2 {
		t.Errorf("the client used %s", response.Proto)
	}
}
