package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// flushMessages is the topic setting that, with the value 1, makes a broker sync each record to
// disk before acknowledging it. Hosted brokers may forbid the setting, so it is not required.
const flushMessages = "flush.messages"

const withoutFlushing = "a power failure can lose acknowledged writes and repeat jobs"

// lacksFlushing reports whether the topic's settings show that it does not sync each record.
func (l *link) lacksFlushing() bool {
	value := l.settings[flushMessages]
	return value != "" && value != "1"
}

// errNotApplied describes a hosted broker that drops the settings that a tenant may not edit.
var errNotApplied = errors.New("flush.messages=1 was not applied, although the broker accepted it")

// enableFlushing sets flushMessages on the existing topic, unless the broker has already accepted
// that setting, and waits until the leader reports it.
func (l *link) enableFlushing(ctx context.Context, accepted bool) error {
	if (accepted || len(l.settings) > 0) && !l.lacksFlushing() {
		return nil
	}
	defer l.hangUp()

	if !accepted {
		if err := l.requestFlushing(ctx); err != nil {
			return err
		}
	}

	// Stop well before the backend timeout, after which lockrun init considers the store down.
	ctx, cancel := context.WithTimeout(ctx, l.timeout/4)
	defer cancel()

	var err error
	for err == nil && l.lacksFlushing() && retry.Sleep(ctx, 20*time.Millisecond) {
		err = l.send(ctx, l.describeRequests()...)
	}
	if l.lacksFlushing() && retry.Ended(ctx) != nil {
		return errNotApplied
	}

	return err
}

func (l *link) requestFlushing(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()

	// Do not retry with roundTrip, because a broker before Kafka 2.3 always disconnects.
	if err := l.dial(ctx); err != nil {
		return err
	}

	topic := alterResource{Type: topicResource, Name: l.topic, Settings: []alterSetting{{Name: flushMessages, Value: "1"}}}
	return l.send(ctx, alterRequest{Resources: []alterResource{topic}})
}

// InitWarning returns a warning if the last Init could not set flush.messages=1, and otherwise "".
func (s *Store) InitWarning() string {
	warning, _ := s.initWarning.Load().(string)
	return warning
}

func (s *Store) flushingWarning(err error) string {
	if err == nil {
		return ""
	}
	if errors.Is(err, errNotApplied) {
		return fmt.Sprintf("%v; without that setting, %s", err, withoutFlushing)
	}

	cause := diagnose.Checked(s, "", "", err).Cause
	if errors.Is(err, notAuthorized) {
		cause = "the user lacks the AlterConfigs permission"
	}

	return fmt.Sprintf("cannot set flush.messages=1 (%s); without that setting, %s; as an administrator, %s",
		cause, withoutFlushing, s.alter(flushMessages+"=1"))
}

func (s *Store) checkFlushing(l *link) backends.Check {
	if !l.lacksFlushing() {
		return diagnose.Checked(s, flushMessages, "1", nil)
	}

	check := diagnose.Checked(s, flushMessages, "the brokers do not sync each record, so "+withoutFlushing, nil)
	check.Remedy = "run lockrun init"
	if l.flushingIsReadOnly {
		check.Remedy = "the setting is read-only on this cluster, so check how its provider protects acknowledged writes"
	}

	return check
}
