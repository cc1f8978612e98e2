// Package drivers links all stores into the command, and opens those that a configuration names.
//
// It is a package of its own to shorten the first build. Go compiles a program's imports in the order of their paths. Package
// main imports only the embedded store by its own path, so SQLite's C starts early, and not last and alone.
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

// ByScheme maps the schemes of URLs to stores.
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
	"tls":             nats.Open, // as the tools of NATS write it
}

// keepOldVersions are the schemes of the stores whose servers retain every write until it is compacted or expires.
var keepOldVersions = []string{"etcd", "kafka", "kubernetes"}
