package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/manual"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// code is a Kafka error code. The negative constants below are lockrun's own.
type code int16

const (
	outOfRange    code = 1
	noTopic       code = 3
	noLeader      code = 5
	tooLarge      code = 10
	notAuthorized code = 29
	noMechanism   code = 33
	topicExists   code = 36
	badSetting    code = 40
	againstPolicy code = 44
	badLogin      code = 58
	badCodec      code = 76
	badRecord     code = 87
	errNotKafka   code = -100
	errOwnTimes   code = -101
	errForeign    code = -102
	errImpostor   code = -103
	errEmpty      code = -104
	errCopy       code = -105
	errThrottled  code = -106
)

const createByHand = "create the topic with your provider's tools; lockrun init --print shows the settings"

// ifDedicated qualifies a change of the topic's settings, which could make Kafka delete another
// program's records.
const ifDedicated = "if only lockrun uses the topic, "

// advice maps each error code to its cause and remedy. permanent marks an error that must be
// corrected, as opposed to an outage.
var advice = map[code]struct {
	cause, remedy string
	permanent     bool
}{
	outOfRange:    {"the topic has lost records", "", false},
	noTopic:       {"the topic does not exist", manual.Init, true},
	noLeader:      {"the partition has no leader", "start the brokers that are down", false},
	6:             {"the broker is no longer the partition's leader", "", false},
	7:             {"the replicas did not respond in time", "", false},
	tooLarge:      {"the record is larger than the topic allows", "increase max.message.bytes on the topic", false},
	17:            {"the topic name is invalid", "use letters, digits, '.', '_' and '-'", true},
	19:            {"fewer replicas are in sync than the topic's min.insync.replicas requires", "start the brokers that are down", false},
	notAuthorized: {"the user is not authorised to use this topic", "grant the user the Read, Write and Describe permissions on the topic", true},
	31: {"the user is not authorised to create the topic",
		"grant the user the Create permission on the topic, or have an administrator run the output of lockrun init --print", true},
	noMechanism:   {"the broker does not support this SASL mechanism", "set sasl= to a mechanism that the broker offers; lockrun supports only PLAIN and SCRAM", true},
	34:            {"the broker does not accept SASL authentication on this port", "remove the user and sasl= from the URL, or use the broker's SASL port", true},
	35:            {"the broker does not support this request", "use Kafka 2.1 or later", true},
	38:            {"the cluster rejected the replication factor", createByHand, true},
	badSetting:    {"the cluster rejected a topic setting", createByHand, true},
	againstPolicy: {"the request violates a cluster policy", createByHand, true},
	56:            {"the broker cannot use its disk", "", false},
	badLogin:      {"authentication failed", "check the user name, password and sasl=", true},
	badCodec:      {"the broker rejected the compression type", "set compression.type=producer on the topic", false},
	badRecord:     {"the broker rejected the record", ifDedicated + "set cleanup.policy=delete, and disable schema validation", false},
	errNotKafka:   {"the server does not speak Kafka's protocol", "check host and port, and whether that port needs tls=true", true},
	errEmpty:      {"the response is incomplete", "", false},
	errThrottled:  {"the broker is throttling requests because a client quota is exceeded", "raise the quota of this user or client_id", false},
	errOwnTimes:   {"the topic uses the producers' timestamps instead of the broker's", ifDedicated + "set message.timestamp.type=LogAppendTime", true},
	errForeign: {"the topic was compacted, or is full of records that lockrun did not write",
		"switch to another topic that only lockrun uses, by following " + manual.Replace, true},
	errCopy: {"the topic is a copy whose records have other offsets, so its successes and pauses cannot be read",
		"use the original topic; if that is gone, follow " + manual.Replace, true},
	errImpostor: {"the server could not prove its identity during SCRAM authentication, so it may be an impostor", "check host and port", true},
}

func (c code) Error() string {
	return cmp.Or(advice[c].cause, fmt.Sprintf("the broker returned error %d", int16(c)))
}

// Is makes the codes match the corresponding errors of package backends.
func (c code) Is(target error) bool {
	return c == badLogin && target == backends.ErrLogin || c == errThrottled && target == httpclient.ErrThrottled
}

// refusesRecord reports whether err is a rejection of the record itself, which every broker would
// repeat.
func refusesRecord(err error) bool {
	return errors.Is(err, tooLarge) || errors.Is(err, badCodec) || errors.Is(err, badRecord)
}

// explain adds the broker's address and a remedy to err.
func (l *link) explain(ctx context.Context, err error) error {
	if l.isThrottling(ctx, err) {
		err = errThrottled
	}

	var c code
	switch {
	case errors.As(err, new(*backends.Error)):
		return err
	case errors.As(err, &c):
		return &backends.Error{Err: reword.Wrap(l.broker+": "+err.Error(), err),
			Remedy: cmp.Or(advice[c].remedy, "check the broker's log"), Permanent: advice[c].permanent}
	case l.nodes == nil && l.conn != nil && neterror.IsHangUp(err):
		return &backends.Error{Err: reword.Wrap(l.broker+": the server closed the connection", err),
			Remedy: "check whether the port needs tls=true, or a user with a password"}
	case l.authenticating:
		err = dial.During(dial.Login, err)
	}
	return neterror.Unreachable(ctx, l.broker, err)
}
