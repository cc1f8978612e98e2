package kafka

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/scheme"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
)

// target is the configuration from the URL and the options. Each link has a copy, so state that all
// links share is held by pointer.
type target struct {
	name, topic string
	number      int32 // partition number; 0 except during a migration
	clientID    string
	brokers     []string
	account     *account // nil without SASL
	dialer      dial.Dialer
	timeout     time.Duration
	doneAge     time.Duration

	life       context.Context            // cancelled by Close
	replicated *atomic.Bool               // the partition has several replicas, so its leader can change
	inUse      *atomic.Bool               // the store has changed a document
	retention  *atomic.Pointer[retention] // holds nil if the retention is unknown
}

const example = "kafka://b1:9092,b2:9092/topic"

// Open returns the store for a kafka:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := scheme.Check(u, "kafka"); err != nil {
		return nil, err
	}

	if err := checkURL(u); err != nil {
		return nil, err
	}

	config, err := u.OptionalTLS()
	if err != nil {
		return nil, err
	}

	account, err := accountOf(u)
	if err != nil {
		return nil, err
	}

	o = o.WithDefaults()
	l := &link{target: target{
		name:       u.String(),
		topic:      strings.TrimPrefix(u.Path, "/"),
		clientID:   cmp.Or(u.Param("client_id"), "lockrun"),
		brokers:    u.Addrs("9092"),
		account:    account,
		dialer:     dial.Dialer{TLS: config},
		timeout:    o.Timeout,
		doneAge:    o.Keep.DoneAge,
		replicated: new(atomic.Bool),
		inUse:      new(atomic.Bool),
		retention:  new(atomic.Pointer[retention]),
	}}

	s := &Store{link: l, log: l, readOnly: o.ReadOnly, busy: limiter.Turns{Limit: 1}}
	l.life, s.end = context.WithCancel(context.Background())
	s.forget()

	return s, nil
}

// checkURL validates u. It still accepts the partitions parameter, because the first release spread
// its keys over several partitions. Documents are always in partition 0.
func checkURL(u *backends.URL) error {
	if err := u.Only("sasl", "client_id", "partitions", "tls", "ca", "cert", "key", "server_name"); err != nil {
		return err
	}

	topic := strings.TrimPrefix(u.Path, "/")
	partitions, _ := strconv.Atoi(cmp.Or(u.Param("partitions"), "1"))

	switch {
	case len(u.Hosts) == 0 || topic == "":
		return u.Wrong("the URL must specify one or more brokers and a topic", example)
	case strings.HasPrefix(topic, "__"):
		return u.Wrong("topic names that begin with __ are reserved by Kafka", example)
	case partitions < 1 || partitions > 1000:
		return u.Wrong("partitions must be a number from 1 to 1000", "the URL without that parameter")
	case strings.ContainsFunc(u.Param("client_id"), func(r rune) bool { return r <= ' ' || r > '~' }):
		return u.Wrong("client_id contains a space or a non-ASCII character", "only letters, digits and dashes")
	}

	return nil
}

// Name implements backends.Store.
func (t *target) Name() string { return t.name }
