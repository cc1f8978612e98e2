package kafka

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

func TestSetups(t *testing.T) {
	t.Parallel()
	k := testserver.StartKafka(t, testserver.KafkaConfig{Proxied: true})

	t.Run("init enables flushing", func(t *testing.T) { testFlushing(t, k) })
	t.Run("flushing is forbidden", func(t *testing.T) { testForbiddenFlushing(t, k) })
	t.Run("flushing is ignored", func(t *testing.T) { testIgnoredFlushing(t, k) })
	t.Run("flushing is slow or invisible", func(t *testing.T) { testUnseenFlushing(t, k) })
	t.Run("init while a broker is down", func(t *testing.T) { testInitNeedsBrokers(t, k) })
	t.Run("another program's transactions", func(t *testing.T) { testTransactions(t, k) })
	t.Run("copies", func(t *testing.T) { testCopies(t, k) })
	t.Run("quotas", func(t *testing.T) { testQuotas(t, k) })
}

// otherProgram returns a client that does not use lockrun's code.
func otherProgram(t *testing.T, k *testserver.Kafka) *kafka.Client {
	transport := &kafka.Transport{MetadataTTL: 5 * time.Second} // also the timeout of its metadata requests
	t.Cleanup(transport.CloseIdleConnections)

	return &kafka.Client{Addr: kafka.TCP(k.Addr()), Transport: transport, Timeout: time.Minute}
}

func flushes(t *testing.T, k *testserver.Kafka, topic string) bool {
	t.Helper()

	resource := kafka.DescribeConfigRequestResource{ResourceType: kafka.ResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"flush.messages"}}
	r, err := otherProgram(t, k).DescribeConfigs(t.Context(), &kafka.DescribeConfigsRequest{Resources: []kafka.DescribeConfigRequestResource{resource}})
	if err != nil {
		t.Fatal(err)
	}

	return r.Resources[0].ConfigEntries[0].ConfigValue == "1"
}

func testFlushing(t *testing.T, k *testserver.Kafka) {
	k.Cluster().CreateTopic("existing", map[string]string{"message.timestamp.type": "LogAppendTime", "retention.ms": "-1"})
	backendtest.Findings(t, driver.Open(t, k.URL("existing")), "^advice flush.messages: .*power failure.*run lockrun init$")

	for _, topic := range []string{"new", "existing"} {
		s := driver.Init(t, k.URL(topic))
		if !flushes(t, k, topic) || s.InitWarning() != "" || !strings.Contains(s.InitPlan(), "flush.messages=1") {
			t.Errorf("the %s topic lacks flush.messages=1; the warning is %q", topic, s.InitWarning())
		}
		backendtest.Findings(t, s, "^$")

		if age, _ := s.Retention(); topic == "existing" && age != 0 {
			t.Errorf("init changed the retention to %v", age)
		}
	}
}

// intercept passes all of k's new connections through a relay, until the test ends.
func intercept(t *testing.T, k *testserver.Kafka, serve func(r relay, request []byte) []byte) {
	direct := *k
	direct.Proxy = nil
	k.Proxy.Redirect(startRelay(t, &direct, serve))
	t.Cleanup(func() { k.Proxy.Redirect(direct.Addr()) })
}

// withFlushing replaces the value of flush.messages=1 in a request that creates or alters a topic.
func withFlushing(request []byte, digit string) []byte {
	for _, before := range []string{"flush.messages\x00\x01", "flush.messages\x00\x00\x01"} {
		request = bytes.ReplaceAll(request, []byte(before+"1"), []byte(before+digit))
	}
	return request
}

// A relay makes the setting's value invalid, so that the broker rejects it as a hosted one would.
func testForbiddenFlushing(t *testing.T, k *testserver.Kafka) {
	intercept(t, k, func(r relay, request []byte) []byte { return r.forward(withFlushing(request, "x")) })

	for range 2 {
		s := driver.Init(t, k.URL("hosted"))
		b := core.Of(lease.New(s, backends.Options{})).(interface{ InitWarning() string }) // as lockrun init sees the store
		if warning := b.InitWarning(); !strings.Contains(warning, "power failure") || !strings.HasSuffix(warning, "--add-config flush.messages=1") {
			t.Errorf("the warning is %q", warning)
		}
		backendtest.Release(t, backendtest.Acquire(t, s, "k"))
	}
}

// A relay acts like a hosted broker that accepts the setting, ignores it, and reports it as
// read-only.
func testIgnoredFlushing(t *testing.T, k *testserver.Kafka) {
	const entry = "flush.messages\x00\x019"
	intercept(t, k, func(r relay, request []byte) []byte {
		return bytes.ReplaceAll(r.forward(withFlushing(request, "9")), []byte(entry+"\x00"), []byte(entry+"\x01"))
	})

	for _, topic := range []string{"new", "existing"} {
		s := driver.OpenWith(t, k.URL("ignored"), backends.Options{Timeout: 4 * time.Second})
		if err := s.Init(t.Context()); err != nil || !strings.Contains(s.InitWarning(), "was not applied") {
			t.Errorf("init of the %s topic gives %v, and the warning %q", topic, err, s.InitWarning())
		}
		backendtest.Findings(t, s, "^advice flush.messages: .*power failure.*read-only.*writes$")
	}
}

func testUnseenFlushing(t *testing.T, k *testserver.Kafka) {
	var staleReads atomic.Int32
	intercept(t, k, func(r relay, request []byte) []byte {
		switch kind := kindOf(request); {
		case kind == protocol.DescribeConfigs && bytes.Contains(request, []byte("invisible")):
			// Without the permission, a broker likewise responds with an error and no settings.
			request = bytes.ReplaceAll(request, []byte("invisible"), []byte("no-rights"))
		case kind == protocol.DescribeConfigs && staleReads.Add(-1) >= 0:
			return withFlushing(r.forward(request), "9")
		case kind == protocol.CreateTopics:
			staleReads.Store(10)
		}
		return r.forward(request)
	})

	for _, topic := range []string{"slow", "invisible"} {
		s := driver.OpenWith(t, k.URL(topic), backends.Options{Timeout: time.Minute})
		if err := s.Init(t.Context()); err != nil || s.InitWarning() != "" {
			t.Errorf("init of the %s topic gives %v, and the warning %q", topic, err, s.InitWarning())
		}
	}
}

func testInitNeedsBrokers(t *testing.T, k *testserver.Kafka) {
	down, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer down.Close()
	url := "kafka://" + k.Addr() + "," + down.Addr().String() + "/weak"

	backendtest.Fails(t, driver.Open(t, url).Init(t.Context()), backendtest.Temporary, "lists 2 brokers.*only 1.*start the brokers")
	if k.Cluster().HasTopic("weak") {
		t.Error("init created the topic")
	}

	driver.Init(t, "kafka://"+k.Addr()+","+k.Addr()+"/weak")
	driver.Init(t, url) // the topic exists
}

// transact commits or aborts a transaction, either of which appends a control batch to the topic.
func transact(t *testing.T, k *testserver.Kafka, topic string, commit bool) {
	c, id := otherProgram(t, k), fmt.Sprint("other-", commit)

	var producer *kafka.ProducerSession
	backendtest.Await(t, "the transaction coordinator", func() bool {
		r, err := c.InitProducerID(t.Context(), &kafka.InitProducerIDRequest{TransactionalID: id, TransactionTimeoutMs: 60_000})
		if err == nil && r.Error == nil {
			producer = r.Producer
		}
		return producer != nil
	})

	before := k.LogSize(topic)
	_, err := c.AddPartitionsToTxn(t.Context(), &kafka.AddPartitionsToTxnRequest{TransactionalID: id, ProducerID: producer.ProducerID,
		ProducerEpoch: producer.ProducerEpoch, Topics: map[string][]kafka.AddPartitionToTxn{topic: {{Partition: 0}}}})
	if err != nil {
		t.Fatal(err)
	}

	r, err := c.EndTxn(t.Context(), &kafka.EndTxnRequest{TransactionalID: id, ProducerID: producer.ProducerID,
		ProducerEpoch: producer.ProducerEpoch, Committed: commit})
	if err != nil || r.Error != nil {
		t.Fatal(r, err)
	}
	backendtest.Await(t, "the control batch", func() bool { return k.LogSize(topic) > before })
}

func testTransactions(t *testing.T, k *testserver.Kafka) {
	url := k.URL("transactions")
	held := backendtest.Acquire(t, driver.Init(t, url), "k")

	for _, commit := range []bool{true, false} {
		transact(t, k, "transactions", commit)

		if names, err := driver.Open(t, url).List(t.Context(), "k/"); err != nil || len(names) != 1 {
			t.Fatalf("List = %v, %v", names, err)
		}
		backendtest.Renew(t, held)
	}
	backendtest.Release(t, held)
}

func testCopies(t *testing.T, k *testserver.Kafka) {
	original := driver.Init(t, k.URL("original"))
	for range 3 {
		backendtest.Release(t, backendtest.Acquire(t, original, "k"))
	}

	var records []*record
	for at := range original.view.end {
		if err := original.find(t.Context(), func(v *view) { v.get(at) }); err != nil {
			t.Fatal(err)
		}
		records = append(records, original.view.have[at])
	}

	mirror := func(topic string, parts ...[]*record) *Store {
		s := driver.Init(t, k.URL(topic))
		for _, part := range parts {
			for _, r := range part {
				if _, err := s.exchange(t.Context(), r, span{from: -1}); err != nil {
					t.Fatal(err)
				}
			}
		}
		return driver.Open(t, k.URL(topic))
	}

	for _, s := range []*Store{mirror("headless", records[2:]), mirror("repeated", records[:4], records[3:])} {
		for range 2 { // a rejected run must not make the copy look valid
			backendtest.Refuses(t, s, backendtest.Permanent, "is a copy.*original topic")
		}
		backendtest.Findings(t, s, "^failed topic: .*is a copy")
		backendtest.Fails(t, s.Init(t.Context()), backendtest.Permanent, "is a copy")
	}

	exact := mirror("exact", records)
	backendtest.Sees(t, exact, 1)
	backendtest.Acquire(t, exact, "k")
}

func testQuotas(t *testing.T, k *testserver.Kafka) {
	limited := func(client, quota string, bytesPerSecond float64) *Store {
		r, err := otherProgram(t, k).AlterClientQuotas(t.Context(), &kafka.AlterClientQuotasRequest{Entries: []kafka.AlterClientQuotaEntry{{
			Entities: []kafka.AlterClientQuotaEntity{{EntityType: "client-id", EntityName: client}},
			Ops:      []kafka.AlterClientQuotaOps{{Key: quota, Value: bytesPerSecond}},
		}}})
		if err != nil || r.Entries[0].Error != nil {
			t.Fatal(r, err)
		}
		return driver.Open(t, k.URL("quotas")+"?client_id="+client)
	}
	patient, hurried := limited("patient", "consumer_byte_rate", 8000), limited("hurried", "consumer_byte_rate", 100)
	writer := limited("writer", "producer_byte_rate", 10)

	s := driver.Init(t, k.URL("quotas"))
	const documents = 250
	for i := range documents {
		put(t, s, fmt.Sprint("k/", i), "")
	}

	_, listErr := hurried.List(backendtest.Within(t, 2*time.Second), "k/")
	_, _, writeErr := writer.Swap(backendtest.Within(t, 2*time.Second), "x/y", "", nil)
	for _, err := range []error{listErr, writeErr} {
		backendtest.Fails(t, err, backendtest.Temporary, "throttling.*quota")
		if !errors.Is(err, httpclient.ErrThrottled) {
			t.Errorf("%v is not ErrThrottled", err)
		}
	}

	names, err := patient.List(backendtest.Within(t, 2*time.Minute), "k/")
	if err != nil || len(names) != documents || patient.throttledUntil.IsZero() {
		t.Errorf("List returned %d names and %v, and was throttled until %v", len(names), err, patient.throttledUntil)
	}
}
