package nats

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
)

// If the account requires a size limit, a new bucket gets the largest size in this range that fits.
const (
	largestBucket  = 256 << 20
	smallestBucket = 1 << 20
)

// InitPlan implements backends.Initer.
func (s *Store) InitPlan() string {
	plan := "nats kv add " + s.bucket
	if s.domain != "" {
		plan += " --js-domain=" + s.domain
	}

	return plan + " --replicas=3 # or 1\n"
}

// Init implements backends.Initer.
func (s *Store) Init(ctx context.Context) error {
	l, err := s.connect(ctx)
	if err != nil {
		return err
	}

	_, err = l.info()
	if err == errNoBucket {
		err = s.create(l)
	}

	if err == nil {
		_, err = l.info() // another client may have created the bucket first
	}

	if err != nil {
		err = cmp.Or(l.LastError(), err)
	}

	return s.explain(ctx, err)
}

// create creates the bucket's stream, reducing the replicas and size until the servers and the
// account accept them. Sequence numbers start at a random value, so that a recreated bucket does
// not repeat them.
func (s *Store) create(l link) error {
	noRoom := []nats.ErrorCode{codeTooLarge, codeNoStorage, codeNoResources, codeNoPeers}

	for replicas, size := 3, -1; ; {
		r, err := l.callAPI("STREAM.CREATE", object{"name": l.stream, "subjects": []string{s.subject(">")},
			"num_replicas": replicas, "max_bytes": size, "max_msgs_per_subject": 1, "discard": "new",
			"allow_rollup_hdrs": true, "first_seq": 2 + rand.Int64N(1<<52)})

		switch code := r.Error.ErrorCode; {
		case replicas > 1 && (code == codeNoCluster || code == codeNoTier):
			replicas = 1
		case size < 0 && code == codeNeedsMaxBytes:
			size = largestBucket
		case size > smallestBucket && slices.Contains(noRoom, code):
			size /= 2
		default:
			return err
		}
	}
}

// Retention reports in bySize whether the bucket drops entries to save space. age is always 0,
// because the store rejects a bucket that expires entries.
func (s *Store) Retention() (age time.Duration, bySize bool) { return 0, s.evicting.Load() }

// RetentionRemedy returns instructions for making the bucket keep its entries.
func (s *Store) RetentionRemedy(time.Duration) string {
	return "run nats stream edit KV_" + s.bucket + " --discard=new"
}
