package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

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

type server interface {
	Freeze()
	Thaw()
}

// startStore starts an empty store. s is nil unless the store consists of exactly one server.
func startStore(t tb, name string) (url string, s server) {
	switch name {
	case "SQLite":
		return "sqlite://" + filepath.Join(tempDir(t), "lockrun.db"), nil
	case "Redis":
		s := testserver.StartRedis(t, testserver.RedisConfig{})
		return s.URL(), s
	case "Redis Sentinel":
		return testserver.StartSentinels(t, testserver.SentinelConfig{}).URL(), nil
	case "Redis Cluster":
		return testserver.StartCluster(t, testserver.RedisConfig{}).URL(), nil
	case "Redis quorum":
		return testserver.StartQuorum(t, 3, testserver.RedisConfig{}).URL(), nil
	case "PostgreSQL":
		s := testserver.StartPostgres(t, testserver.PostgresConfig{})
		return s.URL(), s
	case "MariaDB":
		s := testserver.StartMariaDB(t, testserver.MariaDBConfig{})
		return s.URL(), s
	case "MySQL":
		s := testserver.StartMySQL(t, testserver.MariaDBConfig{})
		return s.URL(), s
	case "etcd":
		s := testserver.StartEtcd(t)
		return etcdURL(s), s
	case "ZooKeeper":
		s := testserver.StartZooKeeper(t, testserver.ZooKeeperConfig{})
		return s.URL("/bench"), s
	case "Kafka":
		s := testserver.StartKafka(t, testserver.KafkaConfig{})
		return s.URL("bench"), s
	case "NATS":
		s := testserver.StartNATS(t)
		return "nats://" + s.Addr() + "/bench", s
	case "Kubernetes":
		s := testserver.StartKubernetes(t)
		os.Setenv("KUBECONFIG", s.Admin())
		return "kubernetes://default", s
	case "Firestore":
		s := testserver.StartFirestore(t)
		return s.URL("bench"), s
	}

	return startEmulator(t, emulated[name])
}

// emulated holds the URL templates of the cloud stores that startEmulator supports.
var emulated = map[string]string{
	"DynamoDB":             "dynamodb://bench?endpoint=http://$ADDR",
	"S3":                   "s3://bench?endpoint=http://$ADDR",
	"Google Cloud Storage": "gs://bench?endpoint=http://$ADDR",
	"Azure Blob Storage":   "azblob://devstoreaccount1/bench?endpoint=http://$ADDR/devstoreaccount1",
}

func startEmulator(t tb, url string) (string, server) {
	os.Setenv("AWS_ACCESS_KEY_ID", "id")
	os.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	os.Setenv("AZURE_STORAGE_KEY", testserver.AzureKey)

	scheme, _, _ := strings.Cut(url, ":")
	s := testserver.StartCloud(t, scheme)

	return strings.Replace(url, "$ADDR", s.Addr(), 1), s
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
	"kafka": kafka.Open,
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
