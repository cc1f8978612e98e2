package etcd

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/diagnose"
)

// Scope implements backends.Scoped. It formats the cluster ID in hexadecimal, as etcd's log does.
func (s *Store) Scope(ctx context.Context) (string, error) {
	r, _, err := s.ask(ctx, "range", object{"key": []byte(s.prefix)})
	if err != nil {
		return "", err
	}

	id, _ := strconv.ParseUint(r.Header.Cluster.String(), 10, 64)

	return fmt.Sprintf("prefix %s of the cluster %x", s.prefix, id), nil
}

// Doctor implements backends.Doctor.
func (s *Store) Doctor(ctx context.Context) []backends.Check {
	write := make(chan []backends.Check)
	// Check writes concurrently, because that check uses up the timeout if the database is full.
	go func() { write <- diagnose.CheckWrites(ctx, s, "never") }()

	compaction, size := s.checkCompaction(ctx), s.checkSize(ctx)
	servers := diagnose.CheckServers(s, len(s.urls), func(i int) error {
		ctx, cancel := context.WithTimeout(ctx, s.timeout/2)
		defer cancel()

		_, err := s.Do(ctx, "GET", s.urls[i]+"/health", nil, nil)

		return s.explain(err)
	})

	return append(<-write, compaction, size, servers)
}

// checkSize compares the database's size with its quota. It reads /metrics, the only source of both
// values that is available in all etcd versions and to all users.
func (s *Store) checkSize(ctx context.Context) backends.Check {
	var size, quota float64
	if a, err := s.Do(ctx, "GET", s.url()+"/metrics", nil, nil); err == nil {
		size = metric(a.Body, "etcd_mvcc_db_total_size_in_bytes")
		quota = metric(a.Body, "etcd_server_quota_backend_bytes")
	}

	if size <= 0 || quota <= 0 {
		return diagnose.Checked(s, "size", "not checked: cannot read the quota from the server's /metrics", nil)
	}

	cause := fmt.Sprintf("the database uses %.0f%% of its quota of %.0f MiB", 100*size/quota, quota/(1<<20))
	check := diagnose.Checked(s, "size", cause, nil)
	if size >= 0.8*quota {
		check.Remedy = "raise --quota-backend-bytes, or compact the database, which discards the old revisions of all clients' keys, " +
			"and defragment one member at a time; etcd rejects all writes when it is full"
	}

	return check
}

// metric returns the value of a Prometheus series without labels, or 0 if the series is missing.
func metric(text []byte, name string) float64 {
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, _ := strconv.ParseFloat(line, 64)

	return value
}

// checkCompaction reads revision 1 to find out whether the database has ever been compacted. By
// default etcd keeps all revisions until it is full, and then rejects every client's writes.
func (s *Store) checkCompaction(ctx context.Context) backends.Check {
	_, _, err := s.ask(ctx, "range", object{"key": []byte(s.prefix), "revision": 1})
	if err != nil && strings.Contains(err.Error(), "compacted") {
		return diagnose.Checked(s, "compaction", "old revisions are compacted", nil)
	}
	c := diagnose.Checked(s, "compaction", "the database has never been compacted, and each heartbeat adds a revision", err)
	c.Remedy = cmp.Or(c.Remedy, "run etcd with --auto-compaction-retention=1h, or longer if other clients read old revisions; otherwise the database will fill up")
	return c
}
