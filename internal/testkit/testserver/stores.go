package testserver

import (
	"os"
	"path"
	"strings"
)

// Server is a server process into which a test can inject faults.
type Server interface {
	Addr() string
	Running() bool
	Freeze()
	Thaw()
	Kill()
	Restart()
	RestartEmpty()
}

// Store is a running store with the default configuration.
type Store struct {
	URL    string   // the backend URL
	Env    []string // the environment variables that a client needs, as NAME=value
	Server Server   // nil if the store consists of several servers
}

// StartStore starts an empty store of a kind that defaultStores lists. name is the bucket, topic or
// path in the URL. Redis, the SQL databases and Kubernetes ignore name, and use their default key
// prefix, table or namespace.
func StartStore(t TB, kind, name string) Store {
	t.Helper()
	start, ok := defaultStores[kind]
	if !ok {
		t.Fatalf("unknown kind of store %q: add it to defaultStores in package testserver", kind)
	}
	return start(t, name)
}

// Setenv adds s.Env to the environment of this process, and does not restore it afterwards.
func (s Store) Setenv() {
	for _, variable := range s.Env {
		name, value, _ := strings.Cut(variable, "=")
		os.Setenv(name, value)
	}
}

var defaultStores = map[string]func(t TB, name string) Store{
	"redis": func(t TB, _ string) Store {
		s := StartRedis(t, RedisConfig{})
		return Store{URL: s.URL(), Server: s}
	},
	"redis-sentinel": func(t TB, _ string) Store { return Store{URL: StartSentinels(t, SentinelConfig{}).URL()} },
	"redis-cluster":  func(t TB, _ string) Store { return Store{URL: StartCluster(t, RedisConfig{}).URL()} },
	"redis-quorum":   func(t TB, _ string) Store { return Store{URL: StartQuorum(t, 3, RedisConfig{}).URL()} },
	"postgres": func(t TB, _ string) Store {
		s := StartPostgres(t, PostgresConfig{})
		return Store{URL: s.URL(), Server: s}
	},
	"mariadb": func(t TB, _ string) Store {
		s := StartMariaDB(t, MariaDBConfig{})
		return Store{URL: s.URL(), Server: s}
	},
	"mysql": func(t TB, _ string) Store {
		s := StartMySQL(t, MariaDBConfig{})
		return Store{URL: s.URL(), Server: s}
	},
	"etcd": func(t TB, name string) Store {
		s := StartEtcd(t)
		return Store{URL: "etcd://" + path.Join(s.Addr(), name), Server: s}
	},
	"nats": func(t TB, name string) Store {
		s := StartNATS(t)
		return Store{URL: "nats://" + path.Join(s.Addr(), name), Server: s}
	},
	"zookeeper": func(t TB, name string) Store {
		s := StartZooKeeper(t, ZooKeeperConfig{})
		return Store{URL: s.URL("/" + name), Server: s}
	},
	"kafka": func(t TB, name string) Store {
		s := StartKafka(t, KafkaConfig{})
		return Store{URL: s.URL(name), Server: s}
	},
	"kubernetes": func(t TB, _ string) Store {
		s := StartKubernetes(t)
		return Store{URL: "kubernetes://default", Env: []string{"KUBERNETES_SERVICE_HOST=", "KUBECONFIG=" + s.Admin()}, Server: s}
	},
	"firestore": func(t TB, name string) Store {
		s := StartFirestore(t)
		return Store{URL: s.URL(name), Server: s}
	},
	"s3":       emulatedStore("s3://$NAME?endpoint=http://$ADDR"),
	"gs":       emulatedStore("gs://$NAME?endpoint=http://$ADDR"),
	"azblob":   emulatedStore("azblob://devstoreaccount1/$NAME?endpoint=http://$ADDR/devstoreaccount1"),
	"dynamodb": emulatedStore("dynamodb://$NAME?endpoint=http://$ADDR"),
}

// emulatedStore returns a function that starts the emulator for url's scheme. $NAME and $ADDR in
// url are expanded.
func emulatedStore(url string) func(t TB, name string) Store {
	return func(t TB, name string) Store {
		scheme, _, _ := strings.Cut(url, ":")
		s := StartCloud(t, scheme)
		return Store{
			URL:    strings.NewReplacer("$NAME", name, "$ADDR", s.Addr()).Replace(url),
			Env:    []string{"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret", "AZURE_STORAGE_KEY=" + AzureKey},
			Server: s,
		}
	}
}
