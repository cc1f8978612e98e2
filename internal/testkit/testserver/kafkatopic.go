package testserver

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/segmentio/kafka-go"
)

// withConn calls f with a new connection to the broker's internal listener.
func (b *Kafka) withConn(f func(c *kafka.Conn) error) error {
	c, err := kafka.DialContext(context.Background(), "tcp", b.inner)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(5 * time.Second))
	return f(c)
}

// checkBrokers returns nil if the broker lists at least n brokers, including itself.
func (b *Kafka) checkBrokers(n int) error {
	return b.withConn(func(c *kafka.Conn) error {
		all, err := c.Brokers()
		if err == nil && (len(all) < n || !slices.ContainsFunc(all, func(o kafka.Broker) bool { return o.ID == b.id })) {
			err = fmt.Errorf("the broker lists only %v", all)
		}
		return err
	})
}

// partitions returns a topic's partitions, if any. It requests the metadata of all topics, because
// a request for one topic could create that topic.
func (b *Kafka) partitions(topic string) (all []kafka.Partition, err error) {
	err = b.withConn(func(c *kafka.Conn) error {
		all, err = c.ReadPartitions()
		return err
	})
	all = slices.DeleteFunc(all, func(p kafka.Partition) bool { return p.Topic != topic })
	return all, err
}

// any returns a broker that is running and not frozen.
func (c *KafkaCluster) any() *Kafka {
	c.t.Helper()
	for _, b := range c.Nodes {
		if b.Running() && stopped(b.cmd.Process.Pid) != nil {
			return b
		}
	}
	c.t.Fatalf("no broker is running")
	return nil
}

// send sends a raw admin request. codeAt is the offset of the error code in the response body.
func (b *Kafka) send(key, version int16, codeAt int, fields ...any) error {
	c, err := net.DialTimeout("tcp", b.inner, 5*time.Second)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(waitTimeout))
	request := encode(append([]any{key, version, int32(1), "testserver"}, fields...)...)
	if _, err := c.Write(append(encode(int32(len(request))), request...)); err != nil {
		return err
	}
	response := make([]byte, 4+4+codeAt+2) // the length and the correlation id come first
	if _, err := io.ReadFull(c, response); err != nil {
		return err
	}
	if code := int16(binary.BigEndian.Uint16(response[4+4+codeAt:])); code != 0 {
		return kafka.Error(code)
	}
	return nil
}

// encode serializes numbers and strings in Kafka's wire format.
func encode(fields ...any) (b []byte) {
	for _, f := range fields {
		if s, ok := f.(string); ok {
			b = append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
		} else {
			b, _ = binary.Append(b, binary.BigEndian, f)
		}
	}
	return b
}

// change sends a request to any broker, and fails the test on an error.
func (c *KafkaCluster) change(what string, key, version int16, codeAt int, fields ...any) {
	c.t.Helper()
	if err := c.any().send(key, version, codeAt, fields...); err != nil {
		c.t.Fatalf("%s: %v", what, err)
	}
}

const kafkaTimeoutMillis = int32(60_000)

// CreateTopic creates a topic, even one that lockrun would reject, and waits until it has a leader.
func (c *KafkaCluster) CreateTopic(topic string, config map[string]string) {
	c.t.Helper()
	fields := []any{int32(1), topic, int32(1), int16(len(c.Nodes)), int32(0), int32(len(config))}
	for name, value := range config {
		fields = append(fields, name, value)
	}
	c.change("creating the topic "+topic, 19, 4, 8+2+len(topic), append(fields, kafkaTimeoutMillis, int8(0))...)
	c.Leader(topic)
}

// HasTopic reports whether a topic exists.
func (c *KafkaCluster) HasTopic(topic string) bool {
	c.t.Helper()
	all, err := c.any().partitions(topic)
	if err != nil {
		c.t.Fatalf("looking up the topic %s: %v", topic, err)
	}
	return len(all) > 0
}

// SetTopic changes a topic's configuration. The change takes effect asynchronously.
func (c *KafkaCluster) SetTopic(topic, name, value string) {
	c.t.Helper()
	c.change("setting "+name, 44, 0, 8, int32(1), int8(2), topic, int32(1), name, int8(0), value, int8(0))
}

// Operations for Allow.
const (
	AllowAll   int8 = 2
	AllowRead  int8 = 3
	AllowWrite int8 = 4
)

// Allow grants a user an operation on a topic. It needs KafkaConfig.ACL.
func (c *KafkaCluster) Allow(user, topic string, operation int8) {
	c.t.Helper()
	acl := []any{int8(2), topic, int8(3), "User:" + user, "*", operation, int8(3)}
	c.change("creating an ACL for "+user, 30, 1, 8, append([]any{int32(1)}, acl...)...)
	await(c.t, "the broker to list the ACL", func() error {
		// Offset 10 of the DescribeAcls response holds the number of matches, which send returns as
		// if it were an error code.
		if err := c.any().send(29, 1, 10, acl...); err != kafka.Error(1) {
			return cmp.Or(err, errors.New("the ACL is not listed"))
		}
		return nil
	})
}

// partition waits until good accepts the state of a topic's only partition.
func (c *KafkaCluster) partition(topic string, what string, good func(p kafka.Partition) bool) (p kafka.Partition) {
	c.t.Helper()
	await(c.t, what, func() error {
		all, err := c.any().partitions(topic)
		if err == nil && (len(all) == 0 || !good(all[0])) {
			err = fmt.Errorf("the topic %s is %+v", topic, all)
		}
		if err == nil {
			p = all[0]
		}
		return err
	})
	return p
}

// Leader waits until a topic has a running leader, and returns it.
func (c *KafkaCluster) Leader(topic string) *Kafka {
	c.t.Helper()
	p := c.partition(topic, "a leader", func(p kafka.Partition) bool { return p.Leader.ID > 0 && c.Nodes[p.Leader.ID-1].Running() })
	return c.Nodes[p.Leader.ID-1]
}

// InSync waits until n replicas of a topic are in sync.
func (c *KafkaCluster) InSync(topic string, n int) {
	c.t.Helper()
	c.partition(topic, "replicas in sync", func(p kafka.Partition) bool { return len(p.Isr) == n })
}

// Cut removes all records of a topic, as retention would.
func (c *KafkaCluster) Cut(topic string) {
	c.t.Helper()
	err := c.Leader(topic).send(21, 0, 8+2+len(topic)+4+4+8, int32(1), topic, int32(1), int32(0), int64(-1), kafkaTimeoutMillis)
	if err != nil {
		c.t.Fatalf("deleting the records of the topic %s: %v", topic, err)
	}
}

// LogSize returns the bytes that a topic's records take on this broker's disk.
func (b *Kafka) LogSize(topic string) (size int64) {
	b.t.Helper()

	segments, _ := filepath.Glob(filepath.Join(b.data(), topic+"-*", "*.log"))
	for _, segment := range segments {
		info, err := os.Stat(segment)
		if err != nil {
			b.t.Fatalf("%v", err)
		}
		size += info.Size()
	}

	return size
}
