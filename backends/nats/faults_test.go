package nats

import (
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// initialised opens a store and creates its bucket. It retries, because a new cluster may take
// several seconds to become ready.
func initialised(t *testing.T, url string) *Store {
	t.Helper()
	// Use the default timeout, so that a request to a frozen server is retried in time.
	s := driver.OpenWith(t, url, backends.Options{})
	ctx := backendtest.Within(t, time.Minute)
	if err := retry.UntilAnswered(ctx, func() error { return s.Init(backendtest.Within(t, 5*time.Second)) }); err != nil {
		t.Fatal(err)
	}
	return s
}

// users configures a server's users. The nkey's seed is in testdata, and the user job has the
// permissions that the manual lists.
const users = `authorization { users: [
	{user: root, password: right}
	{nkey: UDXU4RCSJNZOIQHZNWXHXORDPRTGNJAHAHFRGZNEEJCPQTT2M7NLCNF4}
	{user: job, password: right, permissions: {subscribe: "_INBOX.>", publish: ["$KV.b.>", "$JS.API.STREAM.INFO.KV_b", "$JS.API.STREAM.MSG.GET.KV_b",
		"$JS.API.STREAM.PURGE.KV_b", "$JS.API.CONSUMER.CREATE.KV_b"]}}
	{user: reader, password: right, permissions: {subscribe: "_INBOX.>", publish: ["$JS.API.STREAM.INFO.KV_b", "$JS.API.STREAM.MSG.GET.KV_b"]}}
] }`

// Each misconfiguration or fault is reported promptly, in one line with a remedy, and is never
// mistaken for a held lease.
func TestErrors(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	plain := testserver.StartNATS(t)
	noJetStream := testserver.StartNATS(t, "jetstream: disabled")
	token := testserver.StartNATS(t, "authorization { token: secret }")
	withAuth := testserver.StartNATS(t, users)
	operated, err := os.ReadFile("testdata/operator.conf")
	if err != nil {
		t.Fatal(err)
	}
	operator := testserver.StartNATS(t, string(operated))
	secure := testserver.StartNATS(t, "tls { cert_file: "+certs.File+", key_file: "+certs.KeyFile+", ca_file: "+certs.File+", verify: true }")
	files := "?" + certs.Query()
	for _, url := range []string{"root:right@" + withAuth.Addr() + "/b", withAuth.Addr() + "/c?credentials=testdata/user.nk", operator.Addr() + "/b?credentials=testdata/user.creds",
		":secret@" + token.Addr() + "/b", secure.Addr() + "/b" + files, plain.Addr() + "/b"} {
		backendtest.Acquire(t, initialised(t, "nats://"+url), "k")
	}
	job := driver.Open(t, "nats://job:right@"+withAuth.Addr()+"/b")
	woken := make(chan error)
	go func() { woken <- job.Watch(backendtest.Within(t, 30*time.Second), "k/job", "") }()
	if _, _, err := job.Swap(t.Context(), "k/job", "", nil); err != nil {
		t.Error(err)
	}
	if err := errors.Join(<-woken, job.Delete(t.Context(), "k/job")); err != nil {
		t.Error(err)
	}
	backendtest.Findings(t, job, "^$")
	reader := driver.Open(t, "nats://reader:right@"+withAuth.Addr()+"/b")
	backendtest.Sees(t, reader, 1)
	snapshottest.Lifecycle(t, job, "live")
	at := func(rest string) backends.Store { return driver.Open(t, "nats://"+rest) }
	backendtest.WrongAddresses(t, func(addr string) backends.Store { return at(addr + "/b") })
	backendtest.Refuses(t, at(plain.Addr()+"/b"+files), backendtest.Permanent, "does not speak TLS")
	backendtest.Refuses(t, driver.Open(t, "tls://"+plain.Addr()+"/b"), backendtest.Permanent, "does not speak TLS")
	err = backendtest.Try(t.Context(), at(secure.Addr()+"/b?ca="+certs.File), "k")
	// The server's TLS alert races with the closing of the connection.
	backendtest.Fails(t, err, backends.IsPermanent(err), "TLS")
	backendtest.Refuses(t, at(secure.Addr()+"/b"), backendtest.Permanent, "ca=FILE")
	backendtest.Refuses(t, at(withAuth.Addr()+"/b"), backendtest.Permanent, "check the user name, password")
	backendtest.Refuses(t, at("root:wrong@"+withAuth.Addr()+"/b"), backendtest.Permanent, "check the user name, password")
	backendtest.Refuses(t, reader, backendtest.Permanent, "KV.b.k.refused.*grant the user")
	backendtest.Refuses(t, at(noJetStream.Addr()+"/b"), backendtest.Temporary, "enable")
	backendtest.Refuses(t, at(plain.Addr()+"/other"), backendtest.Permanent, "bucket does not exist; run lockrun init")
	testServerFaults(t, plain)
	testOldServer(t, noJetStream)
}

func testServerFaults(t *testing.T, server *testserver.NATS) {
	at := func(bucket string) *Store { return driver.Open(t, "nats://"+server.Addr()+"/"+bucket) }
	send := func(subject, text string) { administer(t, at("b"), subject, text) }
	send("$JS.API.STREAM.CREATE.KV_cache", `{"name": "KV_cache", "subjects": ["$KV.cache.>"], "max_age": 3600000000000}`)
	backendtest.Refuses(t, at("cache"), backendtest.Permanent, "older than 1h0m0s")
	send("$JS.API.STREAM.CREATE.KV_full", `{"name": "KV_full", "subjects": ["$KV.full.>"], "max_bytes": 100, "discard": "new"}`)
	backendtest.Refuses(t, at("full"), backendtest.Temporary, "maximum bytes.*JetStream's resource limits")
	send("$KV.b.k.foreign", "42")
	backendtest.Foreign(t, at("b"))
	backendtest.Frozen(t, func() backends.Store { return at("b") }, server)

	// Sequence numbers may repeat in a recreated bucket, but the first holder must not overwrite
	// the second holder's lease.
	recreate := func() backends.Store { return initialised(t, "nats://"+server.Addr()+"/b") }
	backendtest.LosesData(t, recreate, server.RestartEmpty)
	backendtest.LosesData(t, recreate, func() { send("$JS.API.STREAM.DELETE.KV_b", "") })
}

// testOldServer fakes JetStream responses without a timestamp, like those of servers before 2.10.
func testOldServer(t *testing.T, server *testserver.NATS) {
	s := driver.Open(t, "nats://"+server.Addr()+"/b")
	l, err := s.connect(t.Context())
	if err == nil {
		_, err = l.Subscribe("$JS.API.>", func(m *nats.Msg) { _ = m.Respond([]byte("{}")) })
	}
	if err != nil {
		t.Fatal(err)
	}
	backendtest.Refuses(t, s, backendtest.Permanent, "use NATS 2.10 or later")
}

// The store reconnects silently after an idle connection is closed, and recognises its own lease
// after a lost response.
func TestNetwork(t *testing.T) {
	t.Parallel()
	p := testserver.StartProxy(t, testserver.StartNATS(t).Addr())
	backendtest.Reconnects(t, p, "PUB $KV", func() backends.Store { return initialised(t, "nats://"+p.Addr()+"/b") })
}

// Renewals continue when the stream's leader dies or freezes, and fail without a majority.
func TestCluster(t *testing.T) {
	t.Parallel()
	servers := testserver.StartNATSCluster(t, 3)
	s := initialised(t, "nats://"+servers[0].Addr()+","+servers[1].Addr()+","+servers[2].Addr()+"/b")
	l := backendtest.Acquire(t, s, "k")
	leader := func() *testserver.NATS {
		var info struct{ Cluster struct{ Leader string } }
		backendtest.Await(t, "a leader", func() bool {
			c, err := s.connect(backendtest.Within(t, time.Second))
			if err != nil {
				return false
			}
			m, err := c.Request("$JS.API.STREAM.INFO.KV_b", nil, time.Second)
			return err == nil && json.Unmarshal(m.Data, &info) == nil && info.Cluster.Leader != ""
		})
		return servers[slices.IndexFunc(servers, func(n *testserver.NATS) bool { return n.Name() == info.Cluster.Leader })]
	}
	frozen := leader()
	frozen.Freeze()
	backendtest.Renew(t, l)
	frozen.Thaw()
	leader().Kill()
	backendtest.Renew(t, l)
	awaitAdviceOfDeadServer(t, driver.Open(t, s.Name()))
	leader().Kill()
	err := l.Renew(backendtest.Within(t, time.Second), time.Minute)
	if err == nil || backends.IsRefusal(err) {
		t.Errorf("Renew with one of three servers = %v, want a store error", err)
	}
}

// awaitAdviceOfDeadServer polls Doctor until the dead server is its only finding. If that server
// also led the cluster, Doctor's request for a consumer gets no response until a second election
// has finished.
func awaitAdviceOfDeadServer(t *testing.T, s *Store) {
	t.Helper()

	backendtest.Await(t, "doctor's advice about the dead server", func() bool {
		found := slices.DeleteFunc(s.Doctor(backendtest.Within(t, 5*time.Second)), func(c backends.Check) bool { return c.OK && c.Remedy == "" })
		t.Logf("doctor found %+v", found)

		return len(found) == 1 && found[0].OK && found[0].Check == "servers" && strings.Contains(found[0].Cause, "connection refused")
	})
}

func TestWrongURLs(t *testing.T) {
	backendtest.WrongURLs(t, Open, map[string]string{"nats://h": "a host and a bucket", "nats://h/b?domain=a.b": "domain=hub",
		"nats://h/b?handshake_first=1": "must be true or false", "nats://h/b?credentials=/none": "credentials cannot be used"})
}
