package etcd

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

// enableLogins creates the users root, reader (read-only) and writer, and turns on authentication.
func enableLogins(t *testing.T, server *testserver.Etcd) {
	enableLoginsWith(t, new(httpclient.HTTP), server)
}

func enableLoginsWith(t *testing.T, client *httpclient.HTTP, server *testserver.Etcd) {
	for _, step := range []struct {
		what string
		body object
	}{
		{"user/add", object{"name": "root", "password": "right"}},
		{"role/add", object{"name": "root"}},
		{"user/grant", object{"user": "root", "role": "root"}},
		{"user/add", object{"name": "reader", "password": "right"}},
		{"role/add", object{"name": "reading"}},
		{"role/grant", object{"name": "reading", "perm": object{"permType": "READ", "key": []byte("/lockrun/"), "range_end": []byte("/lockrun0")}}},
		{"user/grant", object{"user": "reader", "role": "reading"}},
		{"user/add", object{"name": "writer", "password": "right"}},
		{"role/add", object{"name": "writing"}},
		{"role/grant", object{"name": "writing", "perm": object{"permType": "READWRITE", "key": []byte("/lockrun/"), "range_end": []byte("/lockrun0")}}},
		{"user/grant", object{"user": "writer", "role": "writing"}},
		{"enable", object{}},
	} {
		if _, err := client.Ask(t.Context(), "POST", server.URL()+"/v3/auth/"+step.what, nil, step.body, new(any)); err != nil {
			t.Fatal(step.what, err)
		}
	}
}

// Each misconfiguration or fault is reported promptly, in one line with a remedy, and is never
// mistaken for a held lease.
func TestErrors(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	plain, withAuth, secure := testserver.StartEtcd(t), testserver.StartEtcd(t), testserver.StartEtcds(t, 1, certs)[0]
	enableLogins(t, withAuth)
	root := driver.Open(t, "etcd://root:right@"+withAuth.Addr())
	l := backendtest.Acquire(t, root, "k")
	root.token.Store("forgotten.1")
	if err := l.Renew(t.Context(), time.Minute); err != nil {
		t.Errorf("Renew with an invalid auth token = %v", err)
	}
	reader := driver.Open(t, "etcd://reader:right@"+withAuth.Addr())
	backendtest.Sees(t, reader, 1)
	snapshottest.Lifecycle(t, driver.Open(t, "etcd://writer:right@"+withAuth.Addr()), "live")
	files := "/lockrun?" + certs.Query()
	backendtest.Acquire(t, driver.Open(t, "etcd://"+secure.Addr()+files), "k")
	at := func(rest string) backends.Store { return driver.Open(t, "etcd://"+rest) }
	backendtest.WrongAddresses(t, at)
	err := backendtest.Try(t.Context(), at(secure.Addr()), "k")
	// Some etcd versions respond, and others close the connection.
	backendtest.Fails(t, err, backends.IsPermanent(err), "TLS")
	backendtest.Refuses(t, at(plain.Addr()+files), backendtest.Temporary, "whether the port .* TLS")
	backendtest.Refuses(t, at(secure.Addr()+"/lockrun?ca="+certs.File), backendtest.Permanent, "check the cert and key")
	backendtest.Refuses(t, at(withAuth.Addr()), backendtest.Permanent, "check the user name and password")
	backendtest.Refuses(t, at("root:wrong@"+withAuth.Addr()), backendtest.Permanent, "check the user name and password")
	backendtest.Refuses(t, reader, backendtest.Permanent, "grant-permission")
	backendtest.Refuses(t, at("root:right@"+plain.Addr()), backendtest.Permanent, "remove the user")
	testServerFaults(t, plain)
}

// etcd 3.4 checks no permissions in nested transactions, so the store must not use them.
func TestAReaderCannotRecordASchedule(t *testing.T) {
	t.Parallel()
	server := testserver.StartEtcd(t)
	enableLogins(t, server)
	reader := driver.Open(t, "etcd://reader:right@"+server.Addr())

	err := core.Of(lease.New(reader, backends.Options{})).Expect(t.Context(), []core.InstalledJob{{Key: "k", Schedule: "@daily", Zone: "UTC"}})
	backendtest.Fails(t, err, true, "grant-permission")
	backendtest.Sees(t, reader, 0)
}

// etcd returns the same status for an exceeded limit as for a wrong password.
func TestRequestLimits(t *testing.T) {
	t.Parallel()
	for flag, limit := range map[string]string{"--max-request-bytes": "200", "--max-txn-ops": "1"} {
		server := testserver.StartEtcds(t, 1, nil, flag, limit)[0]
		backendtest.Refuses(t, driver.Open(t, "etcd://"+server.Addr()), backendtest.Permanent, flag)
	}
}

func testServerFaults(t *testing.T, server *testserver.Etcd) {
	reopen := driver.Opener(t, "etcd://"+server.Addr())
	backendtest.Frozen(t, reopen, server)
	backendtest.LosesData(t, reopen, server.RestartEmpty)
	post(t, server, "kv/put", object{"key": []byte("/lockrun/k/foreign"), "value": []byte("42")})
	backendtest.Foreign(t, reopen())
	post(t, server, "maintenance/alarm", object{"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1})
	backendtest.Refuses(t, reopen(), backendtest.Temporary, "database space exceeded.*defragment")
}

func post(t *testing.T, server *testserver.Etcd, path string, body object) {
	t.Helper()
	if _, err := new(httpclient.HTTP).Ask(t.Context(), "POST", server.URL()+"/v3/"+path, nil, body, new(any)); err != nil {
		t.Fatal(path, err)
	}
}

func TestOtherHTTPServers(t *testing.T) {
	for status, want := range map[int]string{200: "cannot parse the server's response", 401: "rejected the credentials", 404: "etcd 3.4 or later.*enable-grpc-gateway", 408: "a majority of the servers"} {
		backendtest.Refuses(t, driver.Open(t, "etcd://"+backendtest.AnsweringHTTP(t, status, "")), status == 404, want)
	}
}

// Renewals continue when one member dies or freezes, and fail without a majority.
func TestCluster(t *testing.T) {
	t.Parallel()
	servers := testserver.StartEtcds(t, 3, nil)
	s := driver.Open(t, "etcd://"+servers[0].Addr()+","+servers[1].Addr()+","+servers[2].Addr())
	l := backendtest.Acquire(t, s, "k")
	servers[0].Freeze()
	backendtest.Renew(t, l)
	servers[0].Thaw()
	servers[1].Kill()
	backendtest.Renew(t, l)
	backendtest.Findings(t, s, `(?m)^advice servers: .*connection refused; .*$`)
	servers[2].Kill()
	if err := l.Renew(backendtest.Within(t, time.Second), time.Minute); err == nil || backends.IsRefusal(err) {
		t.Errorf("Renew with one of three members = %v, want a store error", err)
	}
}

func TestWrongURLs(t *testing.T) {
	backendtest.WrongURLs(t, Open, map[string]string{"etcd:///x": "has no host", "etcd://h?x=1": "unknown parameter"})
}
