package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// settings returns the recommended topic settings as name-value pairs. Leases are unsafe without
// the first two; see checkVital.
func settings(replicas int, keep time.Duration) [][2]string {
	return [][2]string{
		{"message.timestamp.type", "LogAppendTime"}, // use the broker's clock
		{"cleanup.policy", "delete"},
		{"retention.ms", strconv.FormatInt(keep.Milliseconds(), 10)},
		{"retention.bytes", "-1"},
		{"min.insync.replicas", strconv.Itoa(max(1, replicas-1))}, // survive the loss of one broker without losing records
		{"unclean.leader.election.enable", "false"},
	}
}

// checkVital returns an error if the topic's settings make it unsafe for leases.
//
// A store that has already changed a document continues if compaction is enabled later, so that its
// jobs keep their leases. That is safe because a compacted record leaves a gap in the offsets, and
// a reader that needs the record gets errForeign instead of a wrong result. New runs are still
// rejected, because each begins by writing a record without a key.
func (l *link) checkVital() error {
	vital := settings(0, 0)[:2]
	if l.inUse.Load() {
		vital = vital[:1]
	}

	return l.checkSettings(vital)
}

// checkSettings returns an error if the topic does not have the given settings. A numeric setting
// is a minimum, and -1 means unlimited.
func (l *link) checkSettings(settings [][2]string) error {
	var wrong, right []string
	for _, s := range settings {
		is := l.settings[s[0]]
		n, err := strconv.ParseInt(is, 10, 64)
		if least, _ := strconv.ParseInt(s[1], 10, 64); is != "" && is != s[1] && (err != nil || n >= 0 && (least < 0 || n < least)) {
			wrong, right = append(wrong, s[0]+"="+is), append(right, s[0]+"="+s[1])
		}
	}
	if wrong == nil {
		return nil
	}
	return backends.Permanent("the topic has "+strings.Join(wrong, " and "), ifDedicated+l.alter(right...))
}

// alter returns a remedy with the command that applies the given settings.
func (t *target) alter(settings ...string) string {
	return fmt.Sprintf("run kafka-configs.sh --bootstrap-server %s --alter --entity-type topics --entity-name %s --add-config %s",
		t.brokers[0], t.topic, strings.Join(settings, ","))
}

// newSettings returns the settings of a topic that Init creates. The retention covers at least the
// default lifetime of done-marks, because other jobs that use the default may share the topic.
func (t *target) newSettings(replicas int) [][2]string {
	return settings(replicas, max(t.doneAge, backends.DefaultKeep.DoneAge)+day)
}

// InitPlan implements backends.Initer.
func (t *target) InitPlan() string {
	plan := fmt.Sprintf("kafka-topics.sh --bootstrap-server %s --create --topic %s --partitions 1 --replication-factor 3", t.brokers[0], t.topic)
	for _, s := range append(t.newSettings(3), [2]string{flushMessages, "1"}) {
		plan += " \\\n  --config " + s[0] + "=" + s[1]
	}
	return plan + "\n"
}

// Init implements backends.Initer. It creates the topic, or enables flushing on an existing topic.
func (s *Store) Init(ctx context.Context) error {
	return s.exclusive(ctx, func() error {
		s.hangUp() // only a new connection fetches the topic's metadata
		err := s.roundTrip(ctx)

		flushes := false
		if errors.Is(err, noTopic) {
			flushes, err = s.createTopic(ctx)
		} else if err == nil {
			err = s.checkOriginal(ctx)
		}
		if err != nil {
			return err
		}

		s.initWarning.Store(s.flushingWarning(s.enableFlushing(ctx, flushes)))

		return nil
	})
}

// createTopic creates the topic, and waits until all brokers know about it. It reports whether the
// cluster has accepted flushMessages, and omits that setting if the cluster rejects it.
func (s *Store) createTopic(ctx context.Context) (flushes bool, err error) {
	// The cluster reports only its live brokers, and the topic would keep too few replicas forever.
	replicas, listed := min(3, len(s.nodes)), len(slices.Compact(slices.Sorted(slices.Values(s.brokers))))
	if replicas < min(3, listed) {
		return false, &backends.Error{
			Err:    fmt.Errorf("the URL lists %d brokers, but the cluster reports only %d, so the topic would have too few replicas", listed, replicas),
			Remedy: "start the brokers that are down"}
	}

	l := &link{target: s.target}
	defer l.hangUp()
	if err := l.connect(ctx, s.controller); err != nil {
		return false, err
	}

	err = l.send(ctx, l.create(replicas, setting{Name: flushMessages, Value: "1"}))
	flushes = err == nil
	if errors.Is(err, badSetting) || errors.Is(err, againstPolicy) {
		err = l.send(ctx, l.create(replicas))
	}
	if err != nil && !errors.Is(err, topicExists) {
		return false, err
	}

	for _, broker := range s.nodes {
		for err = noTopic; errors.As(err, new(code)) && retry.Sleep(ctx, 10*time.Millisecond); {
			l.hangUp()
			err = l.bootstrap(ctx, broker)
		}
	}

	return flushes, s.roundTrip(ctx)
}

func (t *target) create(replicas int, extra ...setting) createRequest {
	topic := newTopic{Name: t.topic, Partitions: 1, Replicas: int16(replicas), Settings: extra}
	for _, s := range t.newSettings(replicas) {
		topic.Settings = append(topic.Settings, setting{Name: s[0], Value: s[1]})
	}
	return createRequest{Topics: []newTopic{topic}, Timeout: 2500}
}
