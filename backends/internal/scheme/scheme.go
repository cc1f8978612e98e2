// Package scheme prevents a store from opening another store's URL. The lockrun command selects the
// store by the URL's scheme, but a Go program passes both, and a mismatch would send the wrong
// protocol to the server.
package scheme

import (
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// packages maps each scheme to the package that opens it.
var packages = map[string]string{
	"sqlite": "sqlite", "memory": "memory",
	"redis": "redis", "rediss": "redis",
	"mysql": "sqldb", "postgres": "sqldb", "postgresql": "sqldb",
	"s3": "objects", "gs": "objects", "azblob": "objects",
	"nats": "nats", "tls": "nats",
	"dynamodb": "dynamo", "etcd": "etcd", "firestore": "firestore",
	"kafka": "kafka", "kubernetes": "kubernetes", "zookeeper": "zookeeper",
}

// Check returns a *backends.UsageError if the URL's scheme belongs to a package other than opener.
// It accepts schemes that belong to no package, such as valkey, because programs may rely on that.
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
