package zookeeper

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// frame encodes the response to request number xid.
func frame(xid int32, c code, body []byte) []byte {
	var zxid [8]byte
	return appendString(nil, string(slices.Concat(appendInt32(nil, xid), zxid[:], appendInt32(nil, int32(c)), body)))
}

// FuzzFrames checks how a connection splits a server's byte stream into responses.
func FuzzFrames(f *testing.F) {
	f.Add(slices.Concat(frame(0, 0, nil), frame(-1, 0, nil), frame(1, codeNoNode, nil)))
	f.Add(slices.Concat(frame(1, 0, appendString(nil, "/lockrun")), frame(3, 0, nil)))
	f.Add([]byte("HTTP/1.1 400 Bad Request\r\n"))
	f.Add(appendInt32(nil, 48<<20)) // announces a large response, and ends

	receive := func(stream []byte) []response {
		b := &batch{requests: []request{remove("/a"), remove("/b")}, done: make(chan struct{})}
		c := &conn{sent: []*batch{b}, pings: time.NewTicker(time.Hour)}
		defer c.pings.Stop()

		_ = c.read(bytes.NewReader(stream), func() {}) // always fails, at the latest with io.EOF
		return b.responses
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		fuzztest.LimitMemory(t, len(data), func() { receive(data) })

		got := receive(slices.Concat(frame(1, 0, data), frame(2, codeNoNode, nil)))
		if len(got) != 2 || !bytes.Equal(got[0].body, data) || got[1].code != codeNoNode {
			t.Errorf("a response with the body %q and an error were decoded as %+v", data, got)
		}
	})
}

// scriptedServer is an in-memory server that sends the next response of its script for each
// request, and closes the connection when the script ends. The server adds the framing, so that
// most mutations of the script reach the code that decodes response bodies.
type scriptedServer struct {
	maxResponses int

	mu     sync.Mutex
	script []byte
}

// scripted encodes one response of a script: an error code, the body's length, and the body.
func scripted(c code, body ...[]byte) []byte {
	joined := slices.Concat(body...)
	return append([]byte{byte(c), byte(len(joined))}, joined...)
}

func (s *scriptedServer) next() (c code, body []byte, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.script) < 2 {
		return 0, nil, false
	}
	end := min(2+int(s.script[1]), len(s.script))
	c, body, s.script = code(int8(s.script[0])), s.script[2:end], s.script[end:]
	return c, body, true
}

func (s *scriptedServer) DialContext(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go s.serve(server)
	return client, nil
}

// serve keeps reading while a response is being written, because a net.Pipe has no buffer. A client
// that blocked in Close would hold a mutex, which stops the clock of synctest.
func (s *scriptedServer) serve(c net.Conn) {
	responses := make(chan []byte, s.maxResponses)
	go func() {
		defer c.Close()
		for response := range responses {
			_, _ = c.Write(response)
		}
	}()

	for {
		var header struct{ Size, XID int32 }
		if binary.Read(c, binary.BigEndian, &header) != nil {
			break
		}
		_, _ = io.CopyN(io.Discard, c, int64(header.Size-4))

		status, body, ok := s.next()
		if !ok {
			break
		}
		responses <- frame(header.XID, status, body)
	}

	close(responses)
	_, _ = io.Copy(io.Discard, c)
}

// FuzzResponses runs each of the store's operations against arbitrary responses, including those
// that contain nodes of layout 0.
func FuzzResponses(f *testing.F) {
	const version = "ABCDEFGHIJKLMNOPQRSTUVWXYZ-1"

	var (
		stat     = make([]byte, statSize)
		empty    = scripted(0)
		exists   = scripted(0, stat)
		missing  = scripted(codeNoNode)
		node     = func(data string) []byte { return scripted(0, appendString(nil, data), stat) }
		document = node(version + "\ndata")
		child    = func(name string) []byte { return scripted(0, appendInt32(nil, 1), appendString(nil, name)) }
		acl      = scripted(0, appendInt32(nil, 1), appendInt32(nil, 31), appendString(nil, "world"), appendString(nil, "anyone"), stat)

		// The results of a transaction.
		header    = func(op int32, c code) []byte { return appendInt32(append(appendInt32(nil, op), 0), int32(c)) }
		committed = scripted(0, bytes.Repeat(header(opDelete, 0), 4), header(opSet, 0), stat, header(-1, -1))
		conflict  = scripted(0, header(-1, codeBadVersion), appendInt32(nil, int32(codeBadVersion)), header(-1, -1))
	)

	operations := []struct {
		run  func(ctx context.Context, s *Store) error
		seed [][]byte // responses with which run succeeds
	}{
		{func(ctx context.Context, s *Store) error {
			_, _, err := s.Load(ctx, "k/a", "k/b")
			return err
		}, [][]byte{exists, document, missing}},

		{func(ctx context.Context, s *Store) error {
			_, _, err := s.Swap(ctx, "k/a", version, nil)
			return err
		}, [][]byte{conflict, exists, document, child(version), exists, committed}},

		{func(ctx context.Context, s *Store) error {
			_, err := s.List(ctx, "k/")
			return err
		}, [][]byte{exists, node(""), child("a"), exists, document, child(version)}},

		{func(ctx context.Context, s *Store) error {
			return s.Delete(ctx, "k/a")
		}, [][]byte{exists, document, conflict, missing, exists, document, child(version), exists, committed, empty}},

		{func(ctx context.Context, s *Store) error {
			s.Doctor(ctx)
			return nil
		}, [][]byte{committed, committed, node(""), exists, node("count=5"), node("count=4"), exists}},

		{func(ctx context.Context, s *Store) error {
			return s.Layout0(time.Second).Fence(ctx)
		}, [][]byte{exists, acl, exists, exists, exists, child("a"), exists, missing}},

		{func(ctx context.Context, s *Store) error {
			_, err := s.Layout0(time.Second).Keys(ctx)
			return err
		}, [][]byte{exists, child("a"), exists, child("lease-o"), exists,
			node(`{"lockrun":1,"key":"a","pause":{"by":"ops"},"slots":[{"owner":"o","token":7,"ttl":9}]}`)}},

		{func(ctx context.Context, s *Store) error {
			_, err := s.Layout0(time.Second).Records(ctx, "a")
			return err
		}, [][]byte{exists, child("1"), missing, exists, node(`{"key":"a","outcome":"failed"}`)}},

		{func(ctx context.Context, s *Store) error {
			return s.Layout0(time.Second).Marks(ctx, "a", func([]layout0.Mark) error { return nil })
		}, [][]byte{exists, child("00"), exists, child("r"), exists, node(`{"id":"r","done":1}`)}},
	}

	run := func(ctx context.Context, operation uint8, script []byte) error {
		c := newClient([]string{"scripted"}, nil, func() []byte { return nil }, time.Minute)
		c.dialer = &scriptedServer{script: script, maxResponses: len(script) / 2}
		defer c.Close()

		s := &Store{client: c, root: "/lockrun", url: &backends.URL{}}
		return operations[int(operation)%len(operations)].run(ctx, s)
	}

	for i, operation := range operations {
		script := slices.Concat(operation.seed...)
		if err := run(f.Context(), uint8(i), script); err != nil {
			f.Fatalf("operation %d fails with its seed: %v", i, err)
		}
		f.Add(uint8(i), script)

		// Replace each response in turn with one that is too short.
		for n := range operation.seed {
			for _, short := range [][]byte{empty, scripted(0, header(-1, 0), []byte{0}), scripted(0, appendString(nil, version+"\n"))} {
				f.Add(uint8(i), slices.Concat(slices.Replace(slices.Clone(operation.seed), n, n+1, short)...))
			}
		}
	}

	f.Fuzz(func(t *testing.T, operation uint8, script []byte) {
		fuzztest.LimitMemory(t, len(script), func() {
			// synctest skips delays, and fails if a goroutine is left blocked.
			synctest.Test(t, func(t *testing.T) { _ = run(t.Context(), operation, script) })
		})
	})
}
