// Package scheme keeps a store from opening another store's URL. The command chooses the store by the scheme, but a Go program
// names both, and would speak the wrong protocol to its server.
package scheme

import (
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// packages has the package that opens each scheme.
var packages = map[string]string{
	"sqlite": "sqlite", "memory": "memory",
	"redis": "redis", "rediss": "redis",
	"mysql": "sqldb", "postgres": "sqldb", "postgresql": "sqldb",
	"s3": "objects", "gs": "objects", "azblob": "objects",
	"nats": "nats", "tls": "nats",
	"dynamodb": "dynamo", "etcd": "etcd", "firestore": "firestore",
	"kafka": "kafka", "kubernetes": "kubernetes", "zookeeper": "zookeeper",
}

// Check returns a *backends.UsageError if the URL is for another package than the named one. A scheme that no store has, like
// valkey, passes: programs may rely on that.
func Check(u *backends.URL, opener string) error {
	base, kind, _ := strings.Cut(u.Scheme, "+")

	right := packages[base]
	if right == "" {
		return nil
	}

	want, got := right+".Open", opener+".Open"
	if kind == "quorum" {
		want = "quorum.Of(" + want + ")"
	}
	if want == got {
		return nil
	}
	return &backends.UsageError{What: u.Scheme + " URL", Why: fmt.Sprintf("%s does not support this URL scheme", got), Remedy: "open it with " + want}
}
