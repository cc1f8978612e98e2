package nats

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// administer sends a request as an administrator would with the NATS tools.
func administer(t *testing.T, s *Store, subject, text string) {
	t.Helper()

	l, err := s.connect(t.Context())
	if err == nil {
		_, err = l.send(subject, []byte(text), -1)
	}

	if err != nil {
		t.Fatal(err)
	}
}

func TestTokenAsUser(t *testing.T) {
	t.Parallel()
	server := testserver.StartNATS(t, "authorization { token: s3cret }")

	s := driver.Init(t, "nats://s3cret@"+server.Addr()+"/b")
	backendtest.Acquire(t, s, "k")

	if shown := fmt.Sprint(s.Name(), s.Doctor(t.Context())); strings.Contains(shown, "s3cret") {
		t.Error(shown)
	}
}

func TestRotatedPassword(t *testing.T) {
	t.Parallel()
	server := testserver.StartNATS(t, "authorization { users: [{user: job, password: outdated}] }")
	driver.Init(t, "nats://job:outdated@"+server.Addr()+"/b")

	s, rotate := driver.OpenWithPasswordFile(t, "nats://job@"+server.Addr()+"/b", "outdated")
	held := backendtest.Acquire(t, s, "k")

	server.Reload("outdated", "rotated")
	backendtest.Await(t, "the server to close the connection", s.conn.Load().IsClosed)
	if err := backendtest.Try(t.Context(), s, "early"); !errors.Is(err, backends.ErrLogin) {
		t.Errorf("before the file has changed: %v", err)
	}

	rotate("rotated")
	backendtest.Renew(t, held)
}

func TestHandshakeFirst(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	server := testserver.StartNATS(t, "tls { cert_file: "+certs.File+", key_file: "+certs.KeyFile+", handshake_first: true }")
	url := "tls://" + server.Addr() + "/b?ca=" + certs.File

	backendtest.Acquire(t, initialised(t, url+"&handshake_first=true"), "k")
	backendtest.Refuses(t, driver.Open(t, url), backendtest.Temporary, "handshake_first=true")
}

func TestLeafNode(t *testing.T) {
	t.Parallel()
	hub, leaf := testserver.StartNATSLeaf(t, "hub")

	s := initialised(t, "nats://"+leaf.Addr()+"/b?domain=hub")
	backendtest.Acquire(t, s, "k")
	backendtest.Findings(t, s, "^$")
	backendtest.Sees(t, driver.Open(t, "nats://"+hub.Addr()+"/b"), 1)
	backendtest.Refuses(t, driver.Open(t, "nats://"+leaf.Addr()+"/b"), backendtest.Temporary, "domain=")

	if scope, err := s.Scope(t.Context()); err != nil || !strings.HasSuffix(scope, hub.Name()+", domain hub") {
		t.Errorf("Scope = %q, %v", scope, err)
	}
}

// Doctor warns before a size limit is reached and fails at the limit. Deleting a document frees
// space.
func TestLimits(t *testing.T) {
	t.Parallel()
	server := testserver.StartNATS(t, `accounts {
		A { jetstream { max_file: 1500KB, max_bytes_required: true }, users: [{user: bucket, password: p}] }
		B { jetstream { max_file: 1MB }, users: [{user: account, password: p}] }
	}`)

	for _, limited := range []string{"bucket", "account"} {
		s := driver.Init(t, "nats://"+limited+":p@"+server.Addr()+"/b")
		backendtest.Findings(t, s, "^$")

		if _, _, err := s.Swap(t.Context(), "o/large", "", make([]byte, 900<<10)); err != nil {
			t.Fatal(err)
		}
		backendtest.Findings(t, s, "^advice size: the "+limited+" uses 88% of its 1.0 MiB")

		for size := 1 << 17; size > 0; size /= 2 { // fill the remaining space
			_, _, _ = s.Swap(t.Context(), fmt.Sprint("o/", size), "", make([]byte, size))
		}
		backendtest.Findings(t, s, "^failed write: ")

		if err := s.Delete(t.Context(), "o/large"); err != nil {
			t.Error(err)
		}
		backendtest.Findings(t, s, "^$")
	}
}

func testDiscardingBuckets(t *testing.T, server *testserver.NATS) {
	bucket := func(name, setting string) *Store {
		s := driver.Open(t, "nats://"+server.Addr()+"/"+name)
		administer(t, s, "$JS.API.STREAM.CREATE.KV_"+name, fmt.Sprintf(`{"name": "KV_%s", "subjects": ["$KV.%[1]s.>"], %s}`, name, setting))

		return s
	}

	backendtest.Refuses(t, bucket("interest", `"retention": "interest"`), backendtest.Permanent, "have no consumer")

	ring := bucket("ring", `"max_msgs": 100`)
	backendtest.Findings(t, ring, "^failed size: .*--discard=new$")
	if warning := backendtest.Acquire(t, ring, "k").Grant().Warning; !strings.Contains(warning, "--discard=new") {
		t.Errorf("the warning is %q", warning)
	}
}

func testDeletedEntry(t *testing.T, server *testserver.NATS) {
	url := "nats://" + server.Addr() + "/deleted"
	s := driver.Init(t, url)

	backendtest.LosesData(t, driver.Opener(t, url), func() { administer(t, s, "$KV.deleted.k.lost", "") })
	backendtest.LosesData(t, driver.Opener(t, url), func() {
		administer(t, s, "$JS.API.STREAM.PURGE.KV_deleted", `{"filter": "$KV.deleted.k.lost"}`)
	})
}

func testHangingServer(t *testing.T, server *testserver.NATS) {
	driver.Init(t, "nats://"+server.Addr()+"/hanging")

	backendtest.PassesSilentServer(t, server.Addr(), func(hosts string) backends.Store {
		return driver.Open(t, "nats://"+hosts+"/hanging")
	})
}

func testPurgeWakes(t *testing.T, server *testserver.NATS) {
	url := "nats://" + server.Addr() + "/purged"
	s, watcher := driver.Init(t, url), driver.Open(t, url)

	item, _, err := s.Swap(t.Context(), "k/x", "", nil)
	if err != nil {
		t.Fatal(err)
	}

	woken := make(chan error)
	go func() { woken <- watcher.Watch(backendtest.Within(t, 30*time.Second), "k/x", item.Version) }()
	backendtest.Await(t, "the watcher's first read", func() bool {
		number, _ := watcher.recall(link{}, "k/x", item.Version)
		return number > 0
	})

	administer(t, s, "$JS.API.STREAM.PURGE.KV_purged", "")
	if err := <-woken; err != nil {
		t.Error(err)
	}
}

// Repeated watches reuse one consumer. A store that cannot create a consumer keeps its connection.
func testFewConsumers(t *testing.T, server *testserver.NATS) {
	p := testserver.StartProxy(t, server.Addr())
	first := driver.Open(t, "nats://"+server.Addr()+"/few")
	administer(t, first, "$JS.API.STREAM.CREATE.KV_few", `{"name": "KV_few", "subjects": ["$KV.few.>"], "max_consumers": 1}`)

	for range 3 {
		if err := first.Watch(t.Context(), "k/x", "outdated"); err != nil {
			t.Errorf("repeated Watch of the same document = %v", err)
		}
	}

	administer(t, first, "$JS.API.STREAM.CREATE.KV_full", `{"name": "KV_full", "subjects": ["$KV.full.>"], "max_consumers": 1}`)
	administer(t, first, "$JS.API.CONSUMER.CREATE.KV_full.other", `{"stream_name": "KV_full", "config": {"durable_name": "other"}}`)

	second := driver.Open(t, "nats://"+p.Addr()+"/full")
	held := backendtest.Acquire(t, second, "k")
	for range 5 {
		backendtest.Fails(t, second.Watch(t.Context(), "k/x", ""), backendtest.Temporary, "maximum consumers")
		backendtest.Renew(t, held)
	}

	if n := p.Accepted(); n != 1 {
		t.Errorf("the store connected %d times, want 1", n)
	}
}
