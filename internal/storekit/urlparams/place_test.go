package urlparams_test

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/urlparams"
)

// Fallback stores keep hashes of these results, so the results must never change.
func TestPlace(t *testing.T) {
	for want, urls := range map[string][]string{
		"redis://h?":                {"redis://h", "rediss://ann:secret@H:6379/0?ca=/ca.pem", "valkey://secret@h/"},
		"redis://h/1?":              {"redis://h/1"},
		"redis://h:6380?":           {"redis://h:6380"},
		"redis://h?prefix=staging":  {"redis://h?prefix=staging&wait_replicas=1"},
		"redis+sentinel://a,b/m?":   {"redis+sentinel://b,a:26379/m/0"},
		"postgres://h/db?table=t":   {"postgresql://ann@h:5432/db?table=t&sslpassword=secret", "postgres://h/db?password=secret&table=t"},
		"kubernetes://ns?context=c": {"kubernetes://ns?context=c"},
		"dynamodb://t?region=r":     {"dynamodb://t?region=r"},
		"sqlite:///a/b.db?":         {"sqlite:///a//b.db", "sqlite:/a/b.db"},
	} {
		for _, raw := range urls {
			u, err := backends.ParseURL(raw)
			if err != nil {
				t.Fatal(err)
			}
			if got := urlparams.Place(u); got != want {
				t.Errorf("Place(%s) = %s, want %s", raw, got, want)
			}
		}
	}
}
