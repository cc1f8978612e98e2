package urlparams

import (
	"cmp"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// locating lists the parameters that identify a store. All others only affect how to connect or
// authenticate.
var locating = strings.Fields(`account context database db dbname domain endpoint host options port prefix region schema
	search_path service socket table`)

var plainSchemes = map[string]string{"postgresql": "postgres", "tls": "nats"}

var defaultPorts = map[string]string{
	"redis": "6379", "redis+cluster": "6379", "redis+quorum": "6379", "redis+sentinel": "26379",
	"postgres": "5432", "mysql": "3306", "etcd": "2379", "nats": "4222", "zookeeper": "2181", "kafka": "9092",
}

// Place returns a canonical identifier of the store at u, independent of credentials, TLS settings
// and the order of hosts. It contains no secrets.
//
// The result for a given URL must never change between releases, because fallback stores keep a
// hash of it. A change would disconnect the store from its data in the fallbacks.
func Place(u *backends.URL) string {
	scheme := cmp.Or(plainSchemes[u.Scheme], strings.Replace(u.Scheme, "rediss", "redis", 1))

	hosts := make([]string, len(u.Hosts))
	for i, host := range u.Hosts {
		hosts[i] = strings.TrimSuffix(strings.ToLower(host), ":"+defaultPorts[scheme])
	}
	slices.Sort(hosts)

	where := path.Clean("/" + u.Path)
	if strings.HasPrefix(scheme, "redis") {
		where = strings.TrimSuffix(where, "/0") // the default database
	}

	params := url.Values{}
	for _, name := range locating {
		if value := u.Param(name); value != "" {
			params.Set(name, value)
		}
	}

	return scheme + "://" + strings.Join(hosts, ",") + strings.TrimSuffix(where, "/") + "?" + params.Encode()
}
