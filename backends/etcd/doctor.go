package etcd

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// Scope implements backends.Scoped. It writes the cluster's id as etcd's log does.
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
	go func() { write <- backends.CheckWrites(ctx, s, "never") }() // on a full database it uses up all the time

	compaction, size := s.checkCompaction(ctx), s.checkSize(ctx)
	servers := backends.CheckServers(s, len(s.urls), func(i int) error {
		ctx, cancel := context.WithTimeout(ctx, s.timeout/2)
		defer cancel()

		_, err := s.Do(ctx, "GET", s.urls[i]+"/health", nil, nil)

		return s.explain(err)
	})

	return append(<-write, compaction, size, servers)
}

// checkSize compares the database with its quota. Only the metrics have that in all versions, and for all users.
func (s *Store) checkSize(ctx context.Context) backends.Check {
	var size, quota float64
	if a, err := s.Do(ctx, "GET", s.url()+"/metrics", nil, nil); err == nil {
		size = metric(a.Body, "etcd_mvcc_db_total_size_in_bytes")
		quota = metric(a.Body, "etcd_server_quota_backend_bytes")
	}

	if size <= 0 || quota <= 0 {
		return backends.Checked(s, "size", "not checked: cannot read the quota from the server's /metrics", nil)
	}

	cause := fmt.Sprintf("the database uses %.0f%% of its quota of %.0f MiB", 100*size/quota, quota/(1<<20))
	check := backends.Checked(s, "size", cause, nil)
	if size >= 0.8*quota {
		check.Remedy = "compact and defragment the database, or raise --quota-backend-bytes; etcd rejects all writes when it is full"
	}

	return check
}

// metric returns the value of a series without labels, or 0.
func metric(text []byte, name string) float64 {
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, _ := strconv.ParseFloat(line, 64)

	return value
}

// checkCompaction asks for the first revision. By default etcd keeps them all, until it is full and refuses everybody's writes.
func (s *Store) checkCompaction(ctx context.Context) backends.Check {
	_, _, err := s.ask(ctx, "range", object{"key": []byte(s.prefix), "revision": 1})
	if err != nil && strings.Contains(err.Error(), "compacted") {
		return backends.Checked(s, "compaction", "old revisions are compacted", nil)
	}
	c := backends.Checked(s, "compaction", "the database has never been compacted, and each heartbeat adds a revision", err)
	c.Remedy = cmp.Or(c.Remedy, "run etcd with --auto-compaction-retention=1h; otherwise the database will fill up")
	return c
}
