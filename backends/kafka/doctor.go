package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
)

// Scope implements backends.Scoped.
func (s *Store) Scope(ctx context.Context) (scope string, err error) {
	err = s.exclusive(ctx, func() error {
		if err := s.roundTrip(ctx); err != nil {
			return err
		}

		scope = fmt.Sprintf("topic %s of the cluster %s", s.topic, s.cluster)

		return nil
	})

	return scope, err
}

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	servers := make(chan backends.Check)
	go func() { servers <- s.checkServers(ctx) }() // a hung broker would use up the timeout

	topic := s.checkTopic(ctx)

	return append([]backends.Check{<-servers}, topic...)
}

func (s *Store) checkServers(ctx context.Context) backends.Check {
	return diagnose.CheckServers(s, len(s.brokers), func(i int) error {
		l := &link{target: s.target}
		defer l.hangUp()

		if err := l.bootstrap(ctx, s.brokers[i]); l.nodes == nil { // errors after the metadata concern the topic
			return err
		}

		return nil
	})
}

func (s *Store) checkTopic(ctx context.Context) []backends.Check {
	l := &link{target: s.target}
	defer l.hangUp()

	unusable := l.roundTrip(ctx)
	if l.nodes == nil {
		return []backends.Check{diagnose.Checked(s, "connection", "", unusable), diagnose.Checked(s, "topic", "", unusable)}
	}

	if unusable == nil {
		unusable = s.exclusive(ctx, func() error { return s.checkOriginal(ctx) })
	}

	in, replicas := len(l.partition.InSync), len(l.partition.Replicas)
	inSync := fmt.Sprintf("%d of %d replicas are in sync, and the cluster reports %d brokers", in, replicas, len(l.nodes))

	wanted := append(settings(replicas, s.doneAge), [2]string{"max.message.bytes", "65536"})
	wrong := cmp.Or(unusable, l.checkSettings(wanted))
	if wrong == nil && (in < replicas || replicas < min(3, len(l.nodes))) {
		wrong = &backends.Error{Err: errors.New(inSync),
			Remedy: "start the brokers that are down, or give the topic 3 replicas with kafka-reassign-partitions.sh"}
	}

	checks := []backends.Check{
		diagnose.Checked(s, "connection", "cluster "+l.cluster, nil),
		diagnose.Checked(s, "topic", "the topic exists and has enough replicas", wrong),
	}

	for _, setting := range wanted {
		if value := l.settings[setting[0]]; value != "" {
			checks = append(checks, diagnose.Checked(s, setting[0], value, l.checkSettings([][2]string{setting})))
		}
	}

	if l.settings[flushMessages] != "" {
		checks = append(checks, s.checkFlushing(l))
	}

	if unusable != nil {
		return checks
	}

	if len(l.settings) == 0 {
		unseen := diagnose.Checked(s, "settings", "not checked: the user lacks permission to read the topic's settings", nil)
		unseen.Remedy = "grant DescribeConfigs on the topic so that lockrun can check its retention; if the retention is too short, Kafka deletes leases and records of successful runs"
		checks = append(checks, unseen)
	}

	return append(checks,
		diagnose.Checked(s, "in sync", inSync, nil),
		diagnose.Checked(s, "size", "not checked: lockrun does not measure the brokers' free disk space, so monitor it separately", nil),
		s.checkWrite(ctx, l))
}

// checkWrite appends a record that changes nothing, and reads it back.
func (s *Store) checkWrite(ctx context.Context, l *link) backends.Check {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()

	_, err := l.exchange(ctx, clockRecord(), span{from: -1})
	if err != nil && !errors.Is(err, notAuthorized) {
		return diagnose.Checked(s, "append", "", err)
	}

	return diagnose.Checked(s, "rights", "leases can be acquired", err)
}
