package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/dynamo"
	"github.com/lockrun/lockrun/backends/etcd"
	"github.com/lockrun/lockrun/backends/firestore"
	"github.com/lockrun/lockrun/backends/kafka"
	"github.com/lockrun/lockrun/backends/kubernetes"
	"github.com/lockrun/lockrun/backends/nats"
	"github.com/lockrun/lockrun/backends/objects"
	"github.com/lockrun/lockrun/backends/quorum"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/backends/sqldb"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/backends/zookeeper"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/take"
	"github.com/lockrun/lockrun/lease"
)

// drivers maps URL schemes to stores. This table is the only thing that links a store in.
var drivers = map[string]backends.OpenFunc{
	"sqlite":         lease.Over(sqlite.Open),
	"redis":          lease.Over(redis.Open),
	"rediss":         lease.Over(redis.Open),
	"redis+sentinel": lease.Over(redis.Open),
	"redis+cluster":  lease.Over(redis.Open),
	"redis+quorum":   lease.Over(quorum.Of(redis.Open)),
	"mysql":          lease.Over(sqldb.Open),
	"postgres":       lease.Over(sqldb.Open),
	"postgresql":     lease.Over(sqldb.Open),
	"firestore":      lease.Over(firestore.Open),
	"s3":             lease.Over(objects.Open),
	"gs":             lease.Over(objects.Open),
	"azblob":         lease.Over(objects.Open),
	"dynamodb":       lease.Over(dynamo.Open),
	"kafka":          lease.Over(kafka.Open),
	"zookeeper":      lease.Over(zookeeper.Open),
	"etcd":           lease.Over(etcd.Open),
	"kubernetes":     lease.Over(kubernetes.Open),
	"nats":           lease.Over(nats.Open),
}

// opener opens the backend that a configuration names. Tests bring their own.
type opener func(ctx context.Context, cfg *config.Config) (backends.Backend, error)

// connect opens the backend within the backend timeout.
func (c *call) connect(ctx context.Context) (backends.Backend, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.BackendTimeout)
	defer cancel()
	return c.open(ctx, c.cfg)
}

// openBackend opens the stores that cfg names. Verbs that do not touch a lease use only the first one.
func openBackend(ctx context.Context, cfg *config.Config) (backends.Backend, error) {
	for _, later := range []*config.Store{cfg.Record, cfg.Fallback} {
		if later == nil {
			continue
		}
		b, err := openStore(ctx, cfg, *later) // this only checks the URL
		if codeOf(err) == codeUsage {
			return nil, err
		}
		if err == nil {
			_ = b.Close()
		}
	}
	if len(cfg.Backends) == 1 || !slices.Contains([]string{"run", "acquire", "renew", "release", "unlock"}, cfg.Verb) {
		return openStore(ctx, cfg, cfg.Backends[0])
	}
	s := &take.Several{}
	for _, st := range cfg.Backends {
		b, err := openStore(ctx, cfg, st)
		if err != nil {
			_ = s.Close()
			return nil, err
		}
		s.All = append(s.All, b)
	}
	s.Backend = s.All[0]
	return s, nil
}

// openFallback opens the store whose lease is taken if the backend cannot answer.
func openFallback(ctx context.Context, cfg *config.Config) (backends.Backend, error) {
	return openStore(ctx, cfg, *cfg.Fallback)
}

// openStore opens one store. If its URL is wrong, the error says where the URL was written.
func openStore(ctx context.Context, cfg *config.Config, st config.Store) (_ backends.Backend, err error) {
	defer func() {
		if st.From != "" && codeOf(err) == codeUsage {
			err = fmt.Errorf("%s: %w", st.From, err)
		}
	}()
	u, err := urlOf(st)
	if err != nil {
		return nil, err
	}
	open, ok := drivers[u.Scheme]
	if !ok {
		return nil, &backends.UsageError{
			What: u.String(), Why: "there is no store called " + u.Scheme,
			Remedy: "use one of " + strings.Join(slices.Sorted(maps.Keys(drivers)), ", "),
		}
	}
	return open(ctx, u, backends.Options{
		Keep:     cfg.Keep,
		Password: st.Password, ReadOnly: readOnlyVerb(cfg), Timeout: cfg.BackendTimeout,
	})
}

// urlOf returns the store's URL, by default that of the embedded store.
func urlOf(st config.Store) (*backends.URL, error) {
	if st.URL != "" {
		return backends.ParseURL(st.URL)
	}
	path, err := sqlite.DefaultPath(os.Getenv, os.Geteuid())
	return &backends.URL{Scheme: "sqlite", Path: path}, err
}

// readOnlyVerb reports whether the verb needs no right to write.
func readOnlyVerb(cfg *config.Config) bool {
	switch cfg.Verb {
	case "status", "history", "logs", "check", "doctor", "serve", "metrics":
		return true
	case "init":
		return cfg.Print
	}
	return false
}
