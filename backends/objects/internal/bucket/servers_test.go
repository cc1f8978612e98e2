package bucket_test

import (
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/objects/internal/bucket"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// quirk makes the emulator behave like another server. It may modify the request or the response's
// header, or reject the request by returning a status and an error code.
type quirk func(answer http.Header, r *http.Request) (status int, code string)

// withQuirk returns the URL of an empty store on a server with the given quirk.
type withQuirk func(quirk) string

func TestQuirksOfServers(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	server := testserver.StartCloud(t, "s3")
	driver.Init(t, "s3://jobs?endpoint=http://"+server.Addr())
	emulator := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.Addr()})

	with := func(q quirk) string {
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			status, code := q(w.Header(), r)
			if status == 0 {
				emulator.ServeHTTP(w, r)
				return
			}
			http.Error(w, "<Error><Code>"+code+"</Code></Error>", status)
		}))
		t.Cleanup(front.Close)

		return "s3://jobs/" + rand.Text() + "?endpoint=" + front.URL
	}

	for name, test := range map[string]func(*testing.T, withQuirk){
		"init leaves a bucket alone":  testExistingBucket,
		"a proxy that compresses":     testCompressingProxy,
		"bare ETags":                  testBareETags,
		"versioning turned on later":  testLaterVersioning,
		"writes per acquisition":      testRequests,
		"immutable objects":           testImmutable,
		"no object can be created":    testNoCreation,
		"deleted after a lost race":   testDeletedAfterConflict,
		"checksum and encryption":     testRequiredHeaders,
		"If-Match creates an object":  testRecreates,
		"deletes":                     testDeletes,
		"no start-after in listings":  testNoStartAfter,
		"writes fail with status 200": testFailedWrites,
		"no ETag after a write":       testNoETagAfterWrite,
	} {
		t.Run(name, func(t *testing.T) { test(t, with) })
	}
}

// An error with status 200 must not grant, renew or release a lease, even if it has an ETag. Nor is
// it evidence that the server ignores conditions.
func testFailedWrites(t *testing.T, with withQuirk) {
	var failing, failingTrials atomic.Bool
	open := driver.Opener(t, with(func(response http.Header, r *http.Request) (int, string) {
		// Only the test of the server's conditions creates an object twice.
		repeated := failingTrials.Load() && r.Header.Get("If-None-Match") != "" && exists(r)
		if r.Method == "PUT" && (failing.Load() || repeated) {
			response.Set("ETag", `"1"`)
			return 200, "InternalError"
		}
		return 0, ""
	}))
	backendtest.Release(t, backendtest.Acquire(t, open(), "free"))
	held := backendtest.Acquire(t, open(), "held")

	failing.Store(true)
	for _, err := range []error{
		backendtest.Try(t.Context(), open(), "free"),
		held.Renew(t.Context(), time.Hour),
		held.Release(t.Context(), backends.End{Outcome: backends.Succeeded}),
	} {
		backendtest.Fails(t, err, backendtest.Temporary, "200.*InternalError")
	}

	failing.Store(false)
	backendtest.Release(t, held)

	failingTrials.Store(true)
	backendtest.Refuses(t, open(), backendtest.Temporary, "200.*InternalError")
}

// exists reports whether the object that r addresses exists.
func exists(r *http.Request) bool {
	found, err := http.Head("http://" + r.Host + r.URL.Path)
	return err == nil && found.StatusCode == 200
}

// Some servers and proxies return an ETag only when an object is read.
func testNoETagAfterWrite(t *testing.T, with withQuirk) {
	store, server, _ := strings.Cut(with(func(http.Header, *http.Request) (int, string) { return 0, "" }), "http://")
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server})
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.Method == "PUT" {
			r.Header.Del("ETag")
		}
		return nil
	}

	var dropping atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != "PUT" || !dropping.Load() {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	s := driver.Open(t, store+front.URL)

	held := backendtest.Acquire(t, s, "k")
	backendtest.Renew(t, held)
	backendtest.Findings(t, s, "^$")

	dropping.Store(true)
	backendtest.Fails(t, held.Renew(t.Context(), time.Hour), backendtest.Temporary, "no object version")

	dropping.Store(false)
	backendtest.Release(t, held)
}

// nginx turns the ETag of a response that it compresses into a weak ETag.
func testCompressingProxy(t *testing.T, with withQuirk) {
	s := driver.Open(t, with(func(response http.Header, r *http.Request) (int, string) {
		if r.Method == "GET" && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			response.Set("ETag", `W/"weak"`)
		}
		return 0, ""
	}))

	for range 2 {
		backendtest.Release(t, backendtest.Acquire(t, s, "k"))
	}
}

func testExistingBucket(t *testing.T, with withQuirk) {
	driver.Init(t, with(func(_ http.Header, r *http.Request) (int, string) {
		if r.Method != "GET" {
			t.Errorf("init sent %s %s", r.Method, r.URL)
		}
		return 0, ""
	}))
}

// likeCeph rejects a quoted ETag, as Ceph does.
func likeCeph(_ http.Header, r *http.Request) (int, string) {
	tag := r.Header.Get("If-Match")
	if strings.HasPrefix(tag, `"`) {
		return 412, "PreconditionFailed"
	}
	if tag != "" {
		r.Header.Set("If-Match", `"`+tag+`"`)
	}

	return 0, ""
}

func testBareETags(t *testing.T, with withQuirk) {
	open := driver.Opener(t, with(likeCeph))

	for range 2 {
		held := backendtest.Acquire(t, open(), "k")
		backendtest.Renew(t, held)
		if err := backendtest.Try(t.Context(), open(), "k"); !errors.As(err, new(*backends.HeldError)) {
			t.Errorf("a second run got %v", err)
		}
		backendtest.Release(t, held)
	}

	backendtest.Findings(t, open(), "^$")
}

func testLaterVersioning(t *testing.T, with withQuirk) {
	var versioned atomic.Bool
	open := driver.Opener(t, with(func(response http.Header, r *http.Request) (int, string) {
		if versioned.Load() {
			r.Header.Del("If-Match")
			r.Header.Del("If-None-Match")
			response.Set("X-Amz-Version-Id", rand.Text())
		}
		return 0, ""
	}))
	marker := "x\nThe server refuses a write whose condition does not hold.\n"
	testutil.Check(t, bucket.Put(t.Context(), open(), "conditions", marker))
	backendtest.Release(t, backendtest.Acquire(t, open(), "old"))

	versioned.Store(true)
	for _, key := range []string{"new", "old"} {
		backendtest.Fails(t, backendtest.Try(t.Context(), open(), key), backendtest.Permanent, "the same lease to several hosts")
	}

	if names, err := open().List(t.Context(), ""); err != nil || !slices.Equal(names, []string{"k/old"}) {
		t.Errorf("the proof marker that older releases trust, or a trial object, remains: %v, %v", names, err)
	}
}

// A run on an existing key does not test conditional writes, even with versioning. On a vendor's
// own service, a run on a new key only reads the proof marker.
func testRequests(t *testing.T, with withQuirk) {
	var writes atomic.Int32
	open := driver.Opener(t, with(func(response http.Header, r *http.Request) (int, string) {
		if r.Method == "PUT" {
			writes.Add(1)
		}
		response.Set("X-Amz-Version-Id", rand.Text())
		return 0, ""
	}))
	vendor := func() backends.Store {
		s := open()
		bucket.AsVendor(s)
		return s
	}
	backendtest.Release(t, backendtest.Acquire(t, open(), "used"))
	backendtest.Acquire(t, vendor(), "first")

	writes.Store(0)
	backendtest.Acquire(t, open(), "used")
	backendtest.Acquire(t, vendor(), "second")
	if writes.Load() != 2 {
		t.Errorf("two acquisitions made %d writes, want 2", writes.Load())
	}
}

func testImmutable(t *testing.T, with withQuirk) {
	for status, code := range map[int]string{409: "BlobImmutableDueToPolicy", 412: "LeaseIdMissing"} {
		s := driver.Open(t, with(func(_ http.Header, r *http.Request) (int, string) {
			if r.Header.Get("If-Match") != "" {
				return status, code
			}
			return 0, ""
		}))

		backendtest.Refuses(t, s, backendtest.Temporary, code)
		backendtest.Findings(t, s, "^failed conditional writes: .*"+code)
	}
}

// A policy may reject a write with the same status as a failed condition. On a vendor's own
// service, the policy may have been added after the proof marker was written.
func testNoCreation(t *testing.T, with withQuirk) {
	var forbidden atomic.Bool
	open := driver.Opener(t, with(func(_ http.Header, r *http.Request) (int, string) {
		if r.Method == "PUT" && forbidden.Load() {
			return 412, "PolicyViolation"
		}
		return 0, ""
	}))
	marked := open()
	bucket.AsVendor(marked)
	backendtest.Acquire(t, marked, "earlier")

	forbidden.Store(true)
	for _, s := range []backends.Store{open(), marked} {
		backendtest.Findings(t, s, "^failed conditional writes: .*PolicyViolation")
		backendtest.Refuses(t, s, backendtest.Permanent, "PolicyViolation")
	}
}

func testDeletedAfterConflict(t *testing.T, with withQuirk) {
	s := driver.Open(t, with(func(_ http.Header, r *http.Request) (int, string) {
		if r.Method == "PUT" && strings.HasSuffix(r.URL.Path, "/contested") {
			return 412, "PreconditionFailed"
		}
		return 0, ""
	}))

	if _, _, err := s.Swap(t.Context(), "q/contested", "", nil); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("Swap = %v", err)
	}
}

func testRequiredHeaders(t *testing.T, with withQuirk) {
	raw := with(func(_ http.Header, r *http.Request) (int, string) {
		const sse = "X-Amz-Server-Side-Encryption"
		encrypted := r.Header.Get(sse) == "aws:kms" && r.Header.Get(sse+"-Aws-Kms-Key-Id") == "alias/a"
		if r.Method == "PUT" && (!encrypted || r.Header.Get("Content-MD5") == "") {
			return 403, "AccessDenied"
		}
		return 0, ""
	})

	backendtest.Acquire(t, driver.Open(t, raw+"&sse=aws:kms&sse_kms_key_id=alias/a"), "k")
}

func testRecreates(t *testing.T, with withQuirk) {
	s := driver.Open(t, with(func(_ http.Header, r *http.Request) (int, string) {
		if r.Method != "PUT" {
			return 0, ""
		}

		found, err := http.Head("http://" + r.Host + r.URL.Path)
		if err == nil && found.StatusCode == 404 {
			r.Header.Del("If-Match")
		}
		return 0, ""
	}))

	backendtest.Findings(t, s, "^advice lost data: .*upgrade the server")
}

// The emulator itself ignores the condition of a delete.
func testDeletes(t *testing.T, with withQuirk) {
	answering := func(status int) backends.Store {
		return driver.Open(t, with(func(_ http.Header, r *http.Request) (int, string) {
			if r.Method == "DELETE" {
				return status, ""
			}
			return 0, ""
		}))
	}

	backendtest.Findings(t, answering(403), "^failed rights: .*delete")

	for _, status := range []int{0, 412, 501} {
		err := answering(status).(backends.Remover).Remove(t.Context(), "k/k", `"1"`)
		if !errors.Is(err, errors.ErrUnsupported) {
			t.Errorf("with status %d: %v", status, err)
		}
	}
}

func testNoStartAfter(t *testing.T, with withQuirk) {
	s := driver.Open(t, with(func(_ http.Header, r *http.Request) (int, string) {
		if r.URL.Query().Has("start-after") {
			return 400, "InvalidHeaderValue"
		}
		return 0, ""
	}))
	for i := range 6 {
		testutil.Check(t, bucket.Put(t.Context(), s, fmt.Sprint("k/", i), "x"))
	}

	names, err := documents.ListFrom(t.Context(), s, "k/", "k/3", 1)
	if err != nil || !slices.Equal(names, []string{"k/4"}) {
		t.Errorf("ListFrom = %v, %v", names, err)
	}
}

// Bucket names are global, so another account may take the name while Init is running.
func TestInitFailsIfTheBucketNameIsTaken(t *testing.T) {
	var taken atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); {
		case strings.Contains(string(body), `"location":"EU"`):
			taken.Store(true)
			w.WriteHeader(http.StatusConflict)
		case taken.Load():
			w.WriteHeader(http.StatusForbidden)
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()

	s := driver.Open(t, "gs://jobs?location=EU&endpoint="+server.URL)
	for range 2 {
		backendtest.Fails(t, s.(backends.Initer).Init(t.Context()), backendtest.Permanent, "403")
	}
}

// A job's credentials may allow listing the bucket but not creating it, and an administrator's may
// allow nothing but creating it.
func TestInitWithLimitedPermissions(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AZURE_STORAGE_SAS_TOKEN", "sig=1")

	for _, c := range []struct {
		url          string
		look, create int
		code, want   string
	}{
		{url: "azblob://a/c", look: 200, create: 403},
		{url: "azblob://a/c", look: 403, create: 201},
		{url: "azblob://a/c", look: 404, create: 403, want: "403.*lockrun init --print"},
		{url: "s3://b", look: 404, create: 403, want: "403.*lockrun init --print"},
		{url: "s3://b", look: 404, create: 400, code: "IllegalLocationConstraintException", want: "400.*set region"},
		{url: "gs://b", look: 404, create: 400, want: "400.*set GOOGLE_CLOUD_PROJECT"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == "GET" {
				w.WriteHeader(c.look)
				fmt.Fprint(w, "<EnumerationResults/>")
				return
			}
			w.WriteHeader(c.create)
			if c.code != "" {
				fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", c.code)
			}
		}))
		t.Cleanup(server.Close)

		err := driver.Open(t, c.url+"?endpoint="+server.URL).(backends.Initer).Init(t.Context())
		if c.want == "" {
			testutil.Check(t, err)
			continue
		}
		backendtest.Fails(t, err, backendtest.Permanent, c.want)
	}
}

func TestGoogleEmulatorNeedsNoCredentials(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	defer server.Close()
	t.Setenv("STORAGE_EMULATOR_HOST", server.URL+"/")

	ca := filepath.Join(t.TempDir(), "ca.pem")
	testutil.Check(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))

	_, err := driver.Open(t, "gs://jobs?ca="+ca).List(t.Context(), "k/")
	testutil.Check(t, err)
}
