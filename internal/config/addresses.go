package config

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// adviceForAddress suggests the lockrun URL for a store address written in another program's
// notation, or returns "" if raw is not such an address. The advice never includes the password.
func adviceForAddress(raw string) string {
	same, hasPassword := fromKeywords(raw)
	if same == "" {
		same, hasPassword = fromSocketURL(raw)
	}

	switch {
	case same == "":
		return ""
	case hasPassword:
		return "use " + same + ", and keep the password in a password_file"
	}
	return "use " + same
}

// fromKeywords converts a libpq connection string, such as "host=db dbname=ops", to a URL.
func fromKeywords(raw string) (same string, hasPassword bool) {
	if !strings.Contains(raw, "=") || strings.Contains(raw, "://") {
		return "", false
	}

	pair := regexp.MustCompile(`^\s*([a-z_]+)\s*=\s*('(?:[^'\\]|\\.)*'|[^\s';]+)(?:\s+|$)`)
	values := url.Values{}
	for raw != "" {
		m := pair.FindStringSubmatch(raw)
		if m == nil {
			return "", false
		}
		values.Set(m[1], strings.Trim(m[2], "'"))
		raw = raw[len(m[0]):]
	}
	if !values.Has("host") && !values.Has("dbname") {
		return "", false
	}

	u := url.URL{Scheme: "postgres", Path: "/" + cmp.Or(values.Get("dbname"), "DATABASE")}
	if values.Has("user") {
		u.User = url.User(values.Get("user"))
	}

	kept := url.Values{}
	for _, name := range []string{"host", "port", "sslmode", "sslrootcert", "sslcert", "sslkey"} {
		if values.Has(name) {
			kept[name] = values[name]
		}
	}
	if host := values.Get("host"); host != "" && !strings.ContainsAny(host, "/:,") { // a single host name or IPv4 address
		u.Host = strings.TrimSuffix(host+":"+values.Get("port"), ":")
		kept.Del("host")
		kept.Del("port")
	}

	u.RawQuery = readableQuery(kept)
	return u.String(), values.Has("password")
}

// fromSocketURL converts a Redis client's socket URL, such as unix:///run/redis.sock?db=2, to
// lockrun's form.
func fromSocketURL(raw string) (same string, hasPassword bool) {
	scheme, _, found := strings.Cut(raw, ":")
	if !found || !slices.Contains([]string{"unix", "redis+unix", "redis+socket", "redis-socket", "valkey+unix"}, scheme) {
		return "", false
	}

	from, err := url.Parse(raw)
	if err != nil || from.Host != "" || from.Path == "" || strings.Contains(from.Path, "@") {
		return "redis:///?socket=/PATH", false
	}

	socket := url.Values{"socket": {secret.Mask(from.Path)}}
	u := url.URL{Scheme: "redis", Path: "/" + secret.Mask(from.Query().Get("db")), RawQuery: readableQuery(socket)}
	return u.String(), from.User != nil || from.Query().Has("password")
}

func readableQuery(values url.Values) string {
	return strings.NewReplacer("%2F", "/", "%2C", ",", "+", "%20").Replace(values.Encode())
}
