package bucket_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/objects"
	"github.com/lockrun/lockrun/backends/objects/internal/bucket"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

var driver = backendtest.Driver[backends.Store](objects.Open)

// clouds holds, for each scheme, the store's URL without a prefix, the path of its endpoint, and
// text that identifies a request to write the key k.
var clouds = map[string]struct{ url, path, write string }{
	"s3":     {"s3://jobs/", "", "/k/k "},
	"gs":     {"gs://jobs/", "", "%2Fk%2Fk&"},
	"azblob": {"azblob://devstoreaccount1/jobs/", "/devstoreaccount1", "/k/k "},
}

// TestStore runs the full suite only on the S3 emulator. The other clouds differ only in how they
// store documents, so they skip the contention test.
func TestStore(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AZURE_STORAGE_KEY", testserver.AzureKey)
	weed := testserver.StartSeaweedFS(t)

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

	t.Run("SeaweedFS", func(t *testing.T) { testSeaweedFS(t, weed) })
}

func testSeaweedFS(t *testing.T, server *testserver.Cloud) {
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	profile := filepath.Join(t.TempDir(), "credentials")
	setSecret := func(secret string) {
		testutil.Check(t, os.WriteFile(profile, []byte("[default]\naws_access_key_id=id\naws_secret_access_key="+secret), 0o600))
	}
	setSecret("secret")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", profile)

	at := func(prefix string) string { return "s3://jobs/" + prefix + "?endpoint=http://" + server.Addr() }
	s := driver.Init(t, at("a%20b+%C3%BC=c"))
	held := backendtest.Acquire(t, s, "ü +x")
	backendtest.Renew(t, held)
	backendtest.Findings(t, s, "^$")

	// The conformance suite cannot run here, because it uses names that are too long for SeaweedFS.
	t.Run("pages", func(t *testing.T) { testDirectoryOrder(t, driver.Open(t, at("pages"))) })
	t.Run("conditions", func(t *testing.T) { testConditions(t, driver.Open(t, at("conditions"))) })

	t.Run("a directory marker is not listed", func(t *testing.T) {
		s := driver.Open(t, at("marked"))
		testutil.Check(t, bucket.Put(t.Context(), s, "k/", ""))

		if names, err := s.List(t.Context(), "k/"); err != nil || len(names) > 0 {
			t.Errorf("List = %q, %v", names, err)
		}
	})

	t.Run("a key is too long", func(t *testing.T) {
		err := backendtest.Try(t.Context(), s, strings.Repeat("ü", 43))
		backendtest.Fails(t, err, backends.IsPermanent(err), "use a shorter key")
	})

	t.Run("a replaced secret is read", func(t *testing.T) {
		setSecret("revoked")
		s := driver.Open(t, at("rotated"))
		backendtest.Refuses(t, s, backendtest.Permanent, "SignatureDoesNotMatch.*check the credentials")

		setSecret("secret")
		backendtest.Await(t, "the new secret", func() bool { return backendtest.Try(t.Context(), s, "k") == nil })
	})
}

func testDirectoryOrder(t *testing.T, s backends.Store) {
	names := []string{"s/k-/1", "s/k-a", "s/k/1-2", "s/k/1/1", "s/k/10", "s/k2/1", "s/k2/2"}
	for _, name := range append([]string{"s/j/1", "s/l/1"}, names...) {
		testutil.Check(t, bucket.Put(t.Context(), s, name, "x"))
	}

	for i, after := range append([]string{""}, names...) {
		for _, limit := range []int{1, 3, 100} {
			want := names[i:min(i+limit, len(names))]

			got, err := documents.ListFrom(t.Context(), s, "s/k", after, limit)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("ListFrom after %s = %v, %v; want %v", after, got, err, want)
			}
		}
	}
}

func testConditions(t *testing.T, s backends.Store) {
	first, _, err := s.Swap(t.Context(), "k/k", "", nil)
	testutil.Check(t, err)

	winners := make(chan string, 3)
	_ = parallel.Each(cap(winners), func(int) error {
		written, _, err := s.Swap(t.Context(), "k/k", first.Version, nil)
		if err == nil {
			winners <- written.Version
		}
		return nil
	})
	if len(winners) != 1 {
		t.Fatalf("%d writers won", len(winners))
	}

	remover := s.(backends.Remover)
	if err := remover.Remove(t.Context(), "k/k", first.Version); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("Remove of an old version = %v", err)
	}
	testutil.Check(t, remover.Remove(t.Context(), "k/k", <-winners))

	if names, err := s.List(t.Context(), ""); err != nil || len(names) > 0 {
		t.Errorf("List after Remove = %v, %v; want no names", names, err)
	}
}

func TestScopeAndBilling(t *testing.T) {
	for url, want := range map[string]string{
		"s3://b/p?region=eu-west-1":                   "prefix p/ in bucket b at s3.eu-west-1.amazonaws.com true",
		"s3://b?endpoint=http://127.0.0.1:9000":       "bucket b at 127.0.0.1:9000 false",
		"s3://b?endpoint=https://x.elb.amazonaws.com": "bucket b at x.elb.amazonaws.com false",
		"gs://b":       "bucket b at storage.googleapis.com true",
		"azblob://a/c": "container c of account a at a.blob.core.windows.net true",
	} {
		s := driver.Open(t, url)
		scope, err := s.(backends.Scoped).Scope(t.Context())

		if got := fmt.Sprint(scope, " ", s.(backends.Metered).Billed()); err != nil || got != want {
			t.Errorf("%s: %s, %v", url, got, err)
		}
	}
}
