package drivers

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lock"
)

// slowNameReady returns the time from which the name server resolves slow.test.
var slowNameReady = sync.OnceValue(func() time.Time { return time.Now().Add(backends.DefaultTimeout + 300*time.Millisecond) })

func TestMain(m *testing.M) {
	os.Exit(testserver.WithoutClouds(func() int {
		net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: dialNameServer}
		return m.Run()
	}))
}

// dialNameServer connects to an in-memory name server, so no query leaves the process.
func dialNameServer(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go serveName(server)
	return client, nil
}

// serveName resolves slow.test to 127.0.0.1, and never responds to a query for another name.
func serveName(conn net.Conn) {
	defer conn.Close()
	defer io.Copy(io.Discard, conn)

	packet := make([]byte, 1024)
	if _, err := conn.Read(packet); err != nil || !bytes.Contains(packet, []byte("\x04slow")) {
		return
	}
	time.Sleep(time.Until(slowNameReady()))

	const headerSize, typeA = 12, 1
	query := packet[2:]
	nameEnd := headerSize + bytes.IndexByte(query[headerSize:], 0) + 1

	reply := query[:nameEnd+4]
	copy(reply[2:], []byte{0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}) // a response with one question
	if binary.BigEndian.Uint16(query[nameEnd:]) == typeA {
		reply[7] = 1 // and one answer
		reply = append(reply, 0xc0, headerSize, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...))
}

func TestARunSurvivesALookupThatExceedsTheDefaultTimeout(t *testing.T) {
	t.Parallel()
	server := testserver.StartRedis(t, testserver.RedisConfig{})

	client, err := lock.Open(ByScheme["redis"], strings.Replace(server.URL(), "127.0.0.1", "slow.test", 1))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	var runs sync.WaitGroup
	for key, option := range map[string]lock.Option{"short": lock.TTL(6 * time.Second), "scheduled": lock.Schedule("0 0 * * *")} {
		runs.Go(func() {
			if err := client.Run(t.Context(), key, context.Cause, option); err != nil {
				t.Errorf("%s: %v", key, err)
			}
		})
	}
	runs.Wait()
}

// load opens a store and reads one document from it.
func load(t *testing.T, raw string) error {
	u, err := backends.ParseURL(raw)
	if err != nil {
		return err
	}

	store, err := ByScheme[u.Scheme](u, backends.Options{})
	if err != nil {
		return err
	}
	defer store.Close()

	_, _, err = store.Load(backendtest.Within(t, 2*time.Second), "k/a")
	return err
}

func TestATimeoutNamesItsStep(t *testing.T) {
	t.Parallel()
	silent := backendtest.Answering(t, "")

	var loads sync.WaitGroup
	for template, stepAfterConnecting := range map[string]string{
		"redis://%s":                         "the request",
		"redis://:pw@%s":                     "authentication",
		"rediss://%s":                        "TLS handshake",
		"redis+sentinel://%s/m":              "the request",
		"redis+cluster://%s":                 "the request",
		"postgres://u@%s/db?sslmode=disable": "authentication",
		"postgres://u@%s/db?sslmode=require": "TLS handshake",
		"mysql://u@%s/db":                    "authentication",
		"mysql://u@%s/db?tls=true":           "TLS handshake",
		"etcd://%s":                          "the request",
		"etcd://u:pw@%s":                     "authentication",
		"etcd://%s?tls=true":                 "TLS handshake",
		"nats://%s/b":                        "authentication",
		"tls://%s/b":                         "TLS handshake",
		"zookeeper://%s":                     "the request",
		"zookeeper://%s?tls=true":            "TLS handshake",
		"kafka://%s/t":                       "the request",
		"kafka://u:pw@%s/t":                  "authentication",
		"kafka://%s/t?tls=true":              "TLS handshake",
	} {
		for addr, step := range map[string]string{"unanswered.test:1": "DNS lookup", silent: stepAfterConnecting} {
			loads.Go(func() {
				raw := fmt.Sprintf(template, addr)
				if err := load(t, raw); !strings.Contains(fmt.Sprint(err), ": "+step) || backends.IsPermanent(err) {
					t.Errorf("%s: got %v, want a timeout of %s", raw, err, step)
				}
			})
		}
	}
	loads.Wait()
}

func TestAProxyFailureNamesTheProxy(t *testing.T) {
	down := testserver.StartProxy(t, backendtest.Answering(t, ""))
	down.Refuse()

	for addr, cause := range map[string]string{
		down.Addr(): "connection refused",
		backendtest.Answering(t, "HTTP/1.1 407 Proxy Authentication Required\r\n\r\n"): "Proxy Authentication Required",
	} {
		client := &httpclient.HTTP{Proxy: &url.URL{Scheme: "http", User: url.UserPassword("u", "pw"), Host: addr}}
		_, err := client.Do(t.Context(), "GET", "https://store.test", nil, nil)
		backendtest.Fails(t, err, backendtest.Temporary, "^store.test: proxy "+addr+": "+cause+"; check the proxy")
	}
}

func TestOversizedProfileFilesAreRejected(t *testing.T) {
	for variable, raw := range map[string]string{
		"PGPASSFILE":                  "postgres://u@h.test/db",
		"PGSERVICEFILE":               "postgres://u@h.test/db?service=s",
		"AWS_CONFIG_FILE":             "s3://bucket?endpoint=http://h.test",
		"AWS_SHARED_CREDENTIALS_FILE": "s3://bucket?endpoint=http://h.test",
	} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv("AWS_ACCESS_KEY_ID", "")
			t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			t.Setenv(variable, oversizedFile(t))
			if err := load(t, raw); !strings.Contains(fmt.Sprint(err), "larger than") {
				t.Error(err)
			}
		})
	}
}

func oversizedFile(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "large")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, 9<<20)); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestOversizedSecretFilesAreRejected(t *testing.T) {
	file := oversizedFile(t)

	for _, prefix := range []string{
		"rediss://h.test?ca=", "rediss://h.test?cert=", "redis+sentinel://h.test/m?sentinel_password_file=",
		"nats://h.test/b?credentials=", "postgres://u@h.test/db?sslrootcert=",
		"postgres://u@h.test/db?passfile=",
	} {
		if err := load(t, prefix+file); !errors.As(err, new(*backends.UsageError)) || !strings.Contains(err.Error(), "larger than") {
			t.Errorf("%s: %v", prefix, err)
		}
	}
}
