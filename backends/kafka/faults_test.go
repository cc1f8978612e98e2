package kafka

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// put writes a document that has no concurrent writer, and returns the new version.
func put(t *testing.T, s backends.Store, name, version string) string {
	t.Helper()
	is, _, err := s.Swap(backendtest.Within(t, time.Minute), name, version, []byte("1"))
	if err != nil {
		t.Fatal(err)
	}
	return is.Version
}

func refuses(t *testing.T, url string, permanent bool, pattern string) {
	t.Helper()
	backendtest.Refuses(t, driver.Open(t, url), permanent, pattern)
}

func testWrongTopics(t *testing.T, k *testserver.Kafka) {
	c, good := k.Cluster(), map[string]string{"message.timestamp.type": "LogAppendTime"}
	with := func(name, value string) map[string]string {
		return map[string]string{"message.timestamp.type": "LogAppendTime", name: value}
	}
	c.CreateTopic("times", nil)
	c.CreateTopic("compact", with("cleanup.policy", "compact"))
	c.CreateTopic("small", with("max.message.bytes", "200"))
	c.CreateTopic("good", good)
	refuses(t, k.URL("none"), backendtest.Permanent, "topic does not exist.*run lockrun init")
	if c.HasTopic("none") {
		t.Error("a topic was created without lockrun init")
	}
	refuses(t, k.URL("a/b"), backendtest.Permanent, "topic name is invalid")
	refuses(t, k.URL("times"), backendtest.Permanent, "message.timestamp.type=CreateTime.*kafka-configs.sh.*LogAppendTime")
	refuses(t, k.URL("compact"), backendtest.Permanent, "cleanup.policy=compact")
	refuses(t, k.URL("small"), backendtest.Temporary, "max.message.bytes")
	refuses(t, k.URL("good")+"?tls=true", backendtest.Temporary, "does not use TLS")
	refuses(t, strings.Replace(k.URL("good"), "//", "//u:p@", 1), backendtest.Permanent, "does not accept SASL authentication on this port; remove")
	backendtest.WrongAddresses(t, func(addr string) backends.Store { return driver.Open(t, "kafka://"+addr+"/good") })
}

// If compaction is turned on while a job is running, new runs are rejected, but the job keeps its
// lease.
func testLateCompaction(t *testing.T, k *testserver.Kafka) {
	s := driver.Init(t, k.URL("late"))
	held := backendtest.Acquire(t, s, "k")

	items, _, err := s.Load(t.Context(), "k/k")
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = driver.Open(t, k.URL("late")).Swap(t.Context(), "k/k", items[0].Version, items[0].Data) // as a waiter does
	if err != nil {
		t.Fatal(err)
	}

	k.Cluster().SetTopic("late", "cleanup.policy", "compact")
	backendtest.Await(t, "the setting", func() bool {
		_, _, err := s.Load(t.Context(), "c/k/1")
		return err != nil
	})
	backendtest.Refuses(t, s, backendtest.Temporary, "cleanup.policy=delete")
	refuses(t, k.URL("late"), backendtest.Permanent, "cleanup.policy=compact")

	for range 2 {
		k.Proxy.HangUp()
		if err := held.Renew(limiter.ForRenewal(t.Context()), time.Hour); err != nil {
			t.Fatal(err)
		}
	}
	backendtest.Release(t, held)
}

// A program that uses kafka-go for its own messages can also acquire leases in Kafka.
func testOwnWriter(t *testing.T, k *testserver.Kafka) {
	backendtest.Acquire(t, driver.Init(t, k.URL("leases")), "k")
	k.Cluster().CreateTopic("orders", nil)

	transport := &kafka.Transport{}
	defer transport.CloseIdleConnections()

	writer := &kafka.Writer{Addr: kafka.TCP(k.Addr()), Topic: "orders", Transport: transport, BatchSize: 1, RequiredAcks: kafka.RequireAll}
	defer writer.Close()

	if err := writer.WriteMessages(t.Context(), kafka.Message{Value: []byte("order")}); err != nil {
		t.Error(err)
	}
}

func TestLogins(t *testing.T) {
	t.Parallel()
	certs := testserver.NewCerts(t)
	k := testserver.StartKafka(t, testserver.KafkaConfig{TLS: certs, ACL: true, Users: map[string]string{"ann": "1 %/", "bob": "2", "eve": "3", "job256": "4"}})
	c := k.Cluster()
	c.Allow("ann", "locks", testserver.AllowAll)
	c.Allow("bob", "locks", testserver.AllowRead)
	ann := k.URL("locks")
	bob := strings.Replace(ann, "ann:1%20%25%2F@", "bob:2@", 1)
	s := driver.Init(t, ann)
	version := put(t, s, "k/x", "")
	// Backdate the next record. A reader cannot tell whether the topic has been idle for an hour or
	// its own clock is ahead.
	s.clock = time.Now().Add(-time.Hour)
	version = put(t, s, "k/x", version)
	for _, m := range []string{"plain", "scram-sha-256", "scram-sha-512"} {
		r := driver.OpenWith(t, bob+"&sasl="+m, backends.Options{ReadOnly: true})
		items, now, err := r.Load(backendtest.Within(t, 20*time.Second), "k/x")
		if err != nil || items[0].Version != version || time.Since(now) > time.Minute || r.Blur().Round(time.Hour) != time.Hour {
			t.Errorf("%s: %+v at %v, %v", m, items, now, err)
		}
	}
	testJobUser(t, k)
	backendtest.Findings(t, driver.OpenWith(t, bob, backends.Options{ReadOnly: true, Timeout: time.Minute}), "failed rights: .*Write")
	refuses(t, bob, backendtest.Permanent, "not authorised.*Write")
	refuses(t, strings.Replace(bob, "bob:2", "bob:wrong", 1), backendtest.Permanent, "authentication failed.*check the user name, password")
	refuses(t, strings.Replace(bob, "bob:2", "eve:3", 1), backendtest.Permanent, "not authorised")
	refuses(t, strings.Replace(bob, "bob:2@", "", 1), backendtest.Temporary, "a user with a password")
	plain, _, _ := strings.Cut(ann, "?")
	err := backendtest.Try(t.Context(), driver.Open(t, plain), "k")
	// The broker either sends a TLS alert or closes the connection.
	backendtest.Fails(t, err, backends.IsPermanent(err), "tls=true")
}

func testLostResponsesAndData(t *testing.T, k *testserver.Kafka) {
	open := topic(t, k.Cluster())
	s := open().(*Store)
	version := put(t, s, "k/x", "")
	lost := k.Proxy.LoseReply("k/x", testserver.CloseIt)
	if version = put(t, s, "k/x", version); !lost() {
		t.Error("the proxy dropped no response")
	}
	k.Proxy.HangUp()
	version = put(t, s, "k/x", version)

	s.clock = time.Now().AddDate(0, 0, -300) // backdates the next record
	version = put(t, s, "k/x", version)
	for range 2 {
		items, _, err := s.Load(t.Context(), "k/x")
		if err != nil || string(items[0].Data) != "1" {
			t.Errorf("%+v, %v", items, err)
		}
		old := version
		if version = items[0].Version; old == version {
			break
		}
	}
	if r := s.view.last("k/x"); time.Since(r.time) > time.Hour {
		t.Error("Load did not rewrite an old document, so retention will delete it")
	}

	k.Cluster().Cut(s.topic)
	s.syncedAt = time.Time{} // as if the cached end of the log were old
	if is, _, err := s.Swap(t.Context(), "k/x", version, nil); !errors.Is(err, backends.ErrConflict) || is.Version != "" {
		t.Errorf("after all records were deleted, Swap = %+v, %v", is, err)
	}
	put(t, s, "k/x", "")

	backendtest.Frozen(t, open, k)
	backendtest.LosesData(t, open, func() { k.Cluster().Cut(s.topic) })
	put(t, s, "k/foreign", "")
	backendtest.Foreign(t, s)
}

func TestWrongURLs(t *testing.T) {
	backendtest.WrongURLs(t, Open, map[string]string{"kafka://h": "brokers and a topic", "kafka://h/__x": "reserved by Kafka",
		"kafka://h/t?sasl=plain": "requires a user name", "kafka://u@h/t?sasl=gssapi": "scram-sha-256",
		"kafka://h/t?partitions=0": "from 1 to 1000", "kafka://h/t?client_id=a+b": "contains a space"})
}

// A healthy broker cannot be made to return these errors.
func TestErrorCodes(t *testing.T) {
	for c, want := range map[code]string{outOfRange: "lost records", noLeader: "has no leader", 6: "no longer the partition's leader", 7: "did not respond in time",
		56: "cannot use its disk", 999: "error 999; check the broker's log", errEmpty: "incomplete"} {
		backendtest.Fails(t, new(link).explain(t.Context(), c), backendtest.Temporary, want)
	}
	for c, want := range map[code]string{31: "not authorised to create", 33: "sasl=", errOwnTimes: "LogAppendTime", errForeign: "another topic", errImpostor: "could not prove its identity"} {
		backendtest.Fails(t, new(link).explain(t.Context(), c), backendtest.Permanent, want)
	}
}

func TestFailover(t *testing.T) {
	t.Parallel()
	c := testserver.StartKafkaCluster(t, 3, testserver.KafkaConfig{})
	// Use the default timeout, so that a request to a frozen leader is retried in time.
	s := driver.OpenWith(t, topic(t, c)().Name(), backends.Options{})
	name := s.topic
	version := put(t, s, "k/x", "")
	held := backendtest.Acquire(t, s, "k")
	old := c.Leader(name)
	old.Freeze()
	version = put(t, s, "k/x", version)
	old.Thaw()
	c.InSync(name, 3)
	old = c.Leader(name)
	old.Kill()
	put(t, s, "k/x", version)
	backendtest.Renew(t, held)
	c.SetTopic(name, "min.insync.replicas", "3")
	backendtest.Await(t, "the leader to refuse writes", func() bool {
		_, _, err := s.Swap(backendtest.Within(t, 2*time.Second), "k/"+rand.Text(), "", nil)
		return strings.Contains(fmt.Sprint(err), "fewer replicas")
	})
	// A busy follower can also drop out of the in-sync replicas.
	backendtest.Findings(t, s, "^advice servers: .*"+old.Addr()+".*\nfailed topic: [12] of 3")
}
