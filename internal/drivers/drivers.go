// Package drivers links all store drivers into the lockrun command, and opens the stores that a
// configuration names.
//
// It is a separate package to shorten a clean build. Go compiles a program's imports in order of
// import path, and package main imports only the SQLite driver directly, so the slow compilation of
// SQLite's C code starts early instead of running alone at the end.
package drivers

import (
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
)

// ByScheme maps each URL scheme to its driver.
var ByScheme = map[string]backends.OpenFunc{
	"sqlite":          sqlite.Open,
	"redis":           redis.Open,
	"rediss":          redis.Open,
	"redis+sentinel":  redis.Open,
	"redis+cluster":   redis.Open,
	"redis+quorum":    quorum.Of(redis.Open),
	"rediss+sentinel": redis.Open,
	"rediss+cluster":  redis.Open,
	"rediss+quorum":   quorum.Of(redis.Open),
	"mysql":           sqldb.Open,
	"postgres":        sqldb.Open,
	"postgresql":      sqldb.Open,
	"firestore":       firestore.Open,
	"s3":              objects.Open,
	"gs":              objects.Open,
	"azblob":          objects.Open,
	"dynamodb":        dynamo.Open,
	"kafka":           kafka.Open,
	"zookeeper":       zookeeper.Open,
	"etcd":            etcd.Open,
	"kubernetes":      kubernetes.Open,
	"nats":            nats.Open,
	"tls":             nats.Open, // the NATS tools use this scheme
}

// keepOldVersions lists the schemes of stores whose servers retain every write until it is
// compacted or expires.
var keepOldVersions = []string{"etcd", "kafka", "kubernetes"}
