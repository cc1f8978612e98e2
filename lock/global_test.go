package lock_test

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/segmentio/kafka-go/protocol"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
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
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lock"
)

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

// everyStore maps a URL template for each store to its driver. ADDR is a placeholder for a server
// address, and DIR for a directory.
var everyStore = map[string]backends.OpenFunc{
	"sqlite://DIR/locks.db":             sqlite.Open,
	"redis://ADDR":                      redis.Open,
	"redis+sentinel://ADDR/main":        redis.Open,
	"redis+quorum://ADDR,SECOND,THIRD":  quorum.Of(redis.Open),
	"postgres://u@ADDR/db":              sqldb.Open,
	"mysql://u@ADDR/db":                 sqldb.Open,
	"kafka://u:p@ADDR/topic":            kafka.Open,
	"zookeeper://ADDR":                  zookeeper.Open,
	"etcd://ADDR":                       etcd.Open,
	"nats://ADDR/bucket":                nats.Open,
	"kubernetes://default":              kubernetes.Open,
	"firestore://p/c?emulator=ADDR":     firestore.Open,
	"dynamodb://t?endpoint=http://ADDR": dynamo.Open,
	"s3://b?endpoint=http://ADDR":       objects.Open,
	"gs://b?endpoint=http://ADDR":       objects.Open,
	"azblob://a/b?endpoint=http://ADDR": objects.Open,
}

// stderr saves the original os.Stderr, which go test -json replaces when the tests begin.
var stderr = os.Stderr

// globals returns a snapshot of the process-wide state that an imported library could modify.
func globals() map[string]string {
	var kafkaTypes []string
	for key := range protocol.ApiKey(64) {
		kafkaTypes = append(kafkaTypes, fmt.Sprint(key.MinVersion(), key.MaxVersion()))
	}

	var flags []string
	flag.VisitAll(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			flags = append(flags, f.Name)
		}
	})

	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	_, route := http.DefaultServeMux.Handler(httptest.NewRequest("GET", "/debug/vars", nil))
	dir, _ := os.Getwd()

	return map[string]string{
		"log":              fmt.Sprint(log.Writer() == stderr, log.Flags(), log.Prefix()),
		"slog":             fmt.Sprintf("%T", slog.Default().Handler()),
		"flags":            fmt.Sprint(flags),
		"signal handlers":  fmt.Sprint(strings.Contains(string(stacks), "os/signal.loop")),
		"HTTP routes":      route,
		"HTTP client":      fmt.Sprintf("%p %#v %#v", http.DefaultClient, *http.DefaultClient, http.DefaultTransport),
		"resolver":         fmt.Sprintf("%p %v", net.DefaultResolver, net.DefaultResolver.PreferGo),
		"SQL drivers":      fmt.Sprint(sql.Drivers()),
		"kafka-go's types": fmt.Sprint(kafkaTypes),
		"process":          fmt.Sprint(os.Environ(), dir, runtime.GOMAXPROCS(0), time.Local),
	}
}

// redisLog is a go-redis logger that counts the lines logged.
type redisLog struct{ lines atomic.Int32 }

func (l *redisLog) Printf(context.Context, string, ...any) { l.lines.Add(1) }

// tracing simulates an application's custom replacement for http.DefaultTransport.
type tracing struct{ http.RoundTripper }

func TestTheLibraryChangesNothingGlobal(t *testing.T) {
	imported := globals()
	for what, want := range map[string]string{
		"log": "true 3", "slog": "*slog.defaultHandler", "flags": "[]", "signal handlers": "false", "HTTP routes": "",
	} {
		if imported[what] != want {
			t.Errorf("an import has changed the %s: %q, want %q", what, imported[what], want)
		}
	}

	own := &redisLog{}
	goredis.SetLogger(own)
	defer func(was http.RoundTripper) { http.DefaultTransport = was }(http.DefaultTransport)
	http.DefaultTransport = tracing{}

	for url, driver := range everyStore {
		t.Run(url, func(t *testing.T) {
			server, fill := refusingServer(t)
			before := globals()

			client, err := lock.Open(driver, fill.Replace(url))
			if err != nil {
				t.Fatal(err)
			}

			ctx := backendtest.Until(t, func() bool { return server.Accepted() > 0 })
			err = client.Run(ctx, "k", func(context.Context) error { return nil })
			if err != nil && server.Accepted() == 0 {
				t.Errorf("the client did not connect: %v", err)
			}
			client.Close()

			for what, is := range globals() {
				if is != before[what] {
					t.Errorf("the client changed the %s from %.200s to %.200s", what, before[what], is)
				}
			}
		})
	}

	lines := own.lines.Load()
	unreachable := goredis.NewClient(&goredis.Options{Network: "unix", Addr: t.TempDir() + "/none", MaxRetries: -1, DialerRetries: 1})
	defer unreachable.Close()

	unreachable.Ping(t.Context())
	if own.lines.Load() == lines {
		t.Error("the program's logger for go-redis was replaced")
	}
}

// refusingServer starts a server that rejects all connections, and sets the credentials that the
// store drivers require. The returned Replacer fills in the URL templates in everyStore.
func refusingServer(t *testing.T) (*testserver.Proxy, *strings.Replacer) {
	server := testserver.StartProxy(t, backendtest.Answering(t, ""))
	server.TurnAway()

	kubeconfig := filepath.Join(t.TempDir(), "config")
	text := `{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: {token: t}}],
  clusters: [{name: c, cluster: {server: "http://` + server.Addr() + `"}}]}`
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	t.Setenv("KUBECONFIG", kubeconfig)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AZURE_STORAGE_KEY", testserver.AzureKey)

	return server, strings.NewReplacer("ADDR", server.Addr(), "DIR", t.TempDir(),
		"SECOND", backendtest.Answering(t, ""), "THIRD", backendtest.Answering(t, ""))
}
