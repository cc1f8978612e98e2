package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/etcd"
	"github.com/lockrun/lockrun/backends/kafka"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/backends/sqldb"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// wrapper is the start of a command line that runs a job under a lock. The job's arguments follow
// it.
type wrapper []string

func (w wrapper) around(job ...string) []string { return slices.Concat([]string(w), job) }

// key is the default lock name. Measurements can share it because each has its own server.
const key = "benchkey"

// lockrunOn initializes a store, and returns the command line that runs a job on it.
func lockrunOn(t tb, program, url string, options ...string) wrapper {
	output(t, program, "init", "--backend", url)
	return slices.Concat([]string{program, "--backend", url, "--key", key}, options, []string{"--"})
}

func flock(t tb) wrapper {
	need(t, "flock")
	return wrapper{"flock", filepath.Join(tempDir(t), key)}
}

// storeKinds maps the names in the printed tables to the kinds of testserver.StartStore.
var storeKinds = map[string]string{
	"Redis":                "redis",
	"Redis Sentinel":       "redis-sentinel",
	"Redis Cluster":        "redis-cluster",
	"Redis quorum":         "redis-quorum",
	"PostgreSQL":           "postgres",
	"MariaDB":              "mariadb",
	"MySQL":                "mysql",
	"etcd":                 "etcd",
	"ZooKeeper":            "zookeeper",
	"Kafka":                "kafka",
	"NATS":                 "nats",
	"Kubernetes":           "kubernetes",
	"Firestore":            "firestore",
	"DynamoDB":             "dynamodb",
	"S3":                   "s3",
	"Google Cloud Storage": "gs",
	"Azure Blob Storage":   "azblob",
}

// startStore starts an empty store. s is nil unless the store consists of exactly one server.
func startStore(t tb, name string) (url string, s testserver.Server) {
	if name == "SQLite" {
		return "sqlite://" + filepath.Join(tempDir(t), "lockrun.db"), nil
	}

	store := testserver.StartStore(t, storeKinds[name], "bench")
	store.Setenv()
	return store.URL, store.Server
}

var credentialPattern = regexp.MustCompile(`^(AWS_|AZURE_|IDENTITY_|GCE_|CLOUDSDK_|KUBECONFIG=)`)

// credentialVariables returns the environment variables that point lockrun at the emulators, and
// away from any real cloud service. See testserver.WithoutClouds.
func credentialVariables() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool { return !credentialPattern.MatchString(variable) })
}

func etcdURL(s *testserver.Etcd) string { return "etcd://" + s.Addr() + "/bench" }

func storeURL(t tb, name string) string {
	url, _ := startStore(t, name)
	return url
}

var drivers = map[string]func(*backends.URL, backends.Options) (backends.Store, error){
	"sqlite": sqlite.Open, "redis": redis.Open, "postgres": sqldb.Open, "etcd": etcd.Open,
	"kafka": kafka.Open, "mysql": sqldb.Open,
}

// openStore opens a store in this process. The store connects on its first request.
func openStore(t tb, url string) backends.Store {
	u, err := backends.ParseURL(url)
	must(t, err)
	s, err := drivers[u.Scheme](u, backends.Options{}.WithDefaults())
	must(t, err)
	return s
}

func request(key string) backends.Request {
	return backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "host", Host: "host", PID: 1, TTL: commandTimeout, Slots: 1}
}
