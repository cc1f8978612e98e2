package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
)

// probe is the document that Doctor writes and deletes.
const probe = "x/doctor"

// Scope implements backends.Scoped. It includes the bucket's creation time, which distinguishes
// buckets of the same name in different accounts.
func (s *Store) Scope(ctx context.Context) (scope string, err error) {
	_, err = s.withLink(ctx, func(l link) error {
		r, err := l.info()
		if err != nil {
			return err
		}

		scope = fmt.Sprintf("bucket %s of this user's account, created %s on %s", s.bucket,
			r.Created.UTC().Format(time.RFC3339), cmp.Or(r.Cluster.Name, r.Cluster.Leader, l.ConnectedServerName()))
		if s.domain != "" {
			scope += ", domain " + s.domain
		}

		return nil
	})

	return scope, err
}

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	_, err := s.withLink(ctx, func(l link) error {
		if _, _, err := s.get(l, probe, false); err != nil {
			return err
		}

		_, err := s.put(l, probe, make([]byte, 8<<10), -1) // about the size of a key's document

		return err
	})

	checks := []backends.Check{diagnose.Checked(s, "write", "leases can be acquired", err)}
	if err == nil {
		err = cmp.Or(s.Delete(ctx, probe), s.Watch(ctx, probe, "never"))
		checks = append(checks, diagnose.Checked(s, "rights", "the user has the permissions to wait for locks and remove old records", err), s.checkSize(ctx))
	}

	return append(checks, diagnose.CheckServers(s, len(s.servers), func(i int) error {
		conn, err := s.dial(ctx, s.servers[i])
		conn.Close()

		return err
	}))
}

// checkSize compares the bucket's usage with its limit. If the bucket has no limit, it checks the
// account instead.
func (s *Store) checkSize(ctx context.Context) backends.Check {
	var bucket reply
	_, err := s.withLink(ctx, func(l link) (err error) {
		bucket, err = l.info()
		return err
	})

	switch {
	case err != nil:
		return diagnose.Checked(s, "size", "", err)
	case evicts(bucket.Config.StreamConfig):
		return diagnose.Checked(s, "size", "", backends.Permanent("the bucket drops leases when it is full", s.RetentionRemedy(0)))
	case bucket.Config.MaxBytes > 0:
		return s.fullness("bucket", bucket.State.Bytes, bucket.Config.MaxBytes)
	}

	var account nats.AccountInfo
	_, err = s.withLink(ctx, func(l link) error {
		answer, err := l.request(&nats.Msg{Subject: l.api + "INFO"})
		if err != nil {
			return err
		}

		return json.Unmarshal(answer.Data, &account)
	})
	if err != nil {
		return diagnose.Checked(s, "size", "not checked: reading the account's limits requires permission to publish to $JS.API.INFO", nil)
	}

	tier, tiered := account.Tiers[fmt.Sprint("R", bucket.Config.Replicas)]
	if !tiered {
		tier = account.Tier
	}

	if tier.Limits.MaxStore <= 0 {
		return diagnose.Checked(s, "size", "the bucket and account have no limit on size; the servers' disks are not checked", nil)
	}

	return s.fullness("account", tier.Store, tier.Limits.MaxStore)
}

func (s *Store) fullness(what string, used uint64, limit int64) backends.Check {
	share := float64(used) / float64(limit)

	check := diagnose.Checked(s, "size", fmt.Sprintf("the %s uses %.0f%% of its %.1f MiB", what, 100*share, float64(limit)/(1<<20)), nil)
	if share >= 0.8 {
		check.Remedy = "run lockrun prune, or raise the limit; no job can run once the " + what + " is full"
	}

	return check
}
