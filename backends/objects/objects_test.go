package objects_test

import (
	"crypto/rand"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/objects"
	"github.com/lockrun/lockrun/internal/testserver"
)

var driver = backendtest.Driver[backends.Store](objects.Open)

// clouds has the URL of each store, without its prefix; what its endpoint has after the address; and what a write of key k has.
var clouds = map[string]struct{ url, path, write string }{
	"s3":     {"s3://jobs/", "", "/k/k "},
	"gs":     {"gs://jobs/", "", "%2Fk%2Fk&"},
	"azblob": {"azblob://devstoreaccount1/jobs/", "/devstoreaccount1", "/k/k "},
}

// TestStore runs the suite on one cloud's stand-in. The others differ from it in documents alone.
func TestStore(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AZURE_STORAGE_KEY", testserver.AzureKey)
	for scheme, c := range clouds {
		t.Run(scheme, func(t *testing.T) {
			server := testserver.StartCloud(t, scheme)
			at := func(addr, prefix string) string { return c.url + prefix + "?endpoint=http://" + addr + c.path }
			testBucket(t, driver.Open(t, at(server.Addr(), "none")))
			run := backendtest.RunDocuments
			if scheme == "s3" {
				run = backendtest.RunStore
			}
			run(t, func(t *testing.T) backendtest.Opener {
				return driver.Opener(t, at(server.Addr(), rand.Text()))
			})
			p := testserver.StartProxy(t, server.Addr())
			backendtest.RunNetwork(t, p, c.write, func(t *testing.T) backendtest.Opener {
				return driver.Opener(t, at(p.Addr(), "n="+rand.Text()))
			})
			testFaults(t, server, at(server.Addr(), "faults"))
		})
	}
}
