package testserver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const kafkaVersion = "4.1.1"

// kafkaPOM is a Maven project that depends on the broker and a console logger.
const kafkaPOM = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>lockrun</groupId><artifactId>testserver</artifactId><version>1</version><packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>` + kafkaVersion + `</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>
  </dependencies>
</project>
`

// KafkaConfig configures brokers. The zero value disables authentication, TLS and automatic topic
// creation.
type KafkaConfig struct {
	TLS        *Certs            // require TLS for clients
	Users      map[string]string // SASL passwords by user; names ending in 256 lack SCRAM-SHA-512
	OnlyPlain  bool              // with Users: do not offer SCRAM
	ACL        bool              // with Users: deny everything not granted by KafkaCluster.Allow
	AutoCreate bool              // create topics on first use
	Proxied    bool              // clients reach each broker through its Proxy
	ByName     bool              // brokers advertise HostName instead of their IP address
}

// Kafka is one node that acts as both broker and controller. This package and the other brokers
// connect to a second listener, without authentication, TLS or proxy.
type Kafka struct {
	*Process
	Proxy *Proxy // set if KafkaConfig.Proxied is true

	id      int
	inner   string // address for the harness and the other brokers
	control string // address for the controllers
	config  *KafkaConfig
	cluster *KafkaCluster
}

// KafkaCluster is a set of brokers. It works while a majority is running.
type KafkaCluster struct {
	Nodes []*Kafka
	t     TB
}

// StartKafka starts one broker, which is ready after a second or two.
func StartKafka(t TB, config KafkaConfig) *Kafka {
	t.Helper()
	return StartKafkaCluster(t, 1, config).Nodes[0]
}

// StartKafkaCluster starts n brokers, and waits until each lists all of them.
func StartKafkaCluster(t TB, n int, config KafkaConfig) *KafkaCluster {
	t.Helper()
	Need(t, "java")
	home := fetched(t, "kafka")

	archive := classArchive(t, filepath.Base(home), func(option string) *Process {
		return newKafkaCluster(t, 1, KafkaConfig{}, kafkaJava(home, option)).Nodes[0].Process
	})
	return newKafkaCluster(t, n, config, kafkaJava(home, archive))
}

// kafkaJava returns the JVM command line for Kafka's programs. It lists each jar, because the class
// archive is valid only for this exact class path.
func kafkaJava(home, archive string) []string {
	jars, _ := filepath.Glob(filepath.Join(home, "lib", "*.jar"))
	return jvm("-Djava.awt.headless=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", archive, "-cp", strings.Join(jars, ":"))
}

func newKafkaCluster(t TB, n int, config KafkaConfig, java []string) *KafkaCluster {
	t.Helper()
	c := &KafkaCluster{t: t}
	bootstrap, err := kafkaBootstrap(config.Users, java)
	if err != nil {
		t.Fatalf("preparing Kafka: %v", err)
	}
	var processes []*Process
	for i := range n {
		b := &Kafka{Process: prepare(t, "kafka"), id: i + 1, inner: addr(freePort(t)), control: addr(freePort(t)), config: &config, cluster: c}
		if config.Proxied {
			b.Proxy = StartProxy(t, b.Process.Addr())
		}
		conf := filepath.Join(b.dir, "server.properties")
		b.argv = append(slices.Clone(java), "kafka.Kafka", conf)
		b.fill = func() error { // format the data directory directly, to avoid starting a JVM
			meta := fmt.Sprintf("version=1\ncluster.id=lockrun-test-clusterwA\nnode.id=%d\ndirectory.id=lockrun-test-broker-%[1]dA\n", b.id)
			return errors.Join(os.WriteFile(conf, []byte(b.properties()), 0o644),
				os.WriteFile(filepath.Join(b.data(), "meta.properties"), []byte(meta), 0o644),
				os.WriteFile(filepath.Join(b.data(), bootstrapFile), bootstrap, 0o644))
		}
		b.ready = func() error { return b.checkBrokers(1) }
		c.Nodes, processes = append(c.Nodes, b), append(processes, b.Process)
	}
	run(processes...)
	for _, b := range c.Nodes {
		await(t, "the Kafka brokers to join the cluster", func() error { return b.checkBrokers(n) })
	}
	return c
}

const bootstrapFile = "bootstrap.checkpoint"

// kafkaBootstrap returns the bootstrap file that Kafka's format tool writes for these users.
func kafkaBootstrap(users map[string]string, java []string) ([]byte, error) {
	var scram []string
	for _, user := range slices.Sorted(maps.Keys(users)) {
		for _, mechanism := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
			if strings.HasSuffix(user, "256") && mechanism == "SCRAM-SHA-512" {
				continue
			}
			scram = append(scram, "--add-scram", fmt.Sprintf("%s=[name=%s,password=%s]", mechanism, user, users[user]))
		}
	}
	dir, err := cached(fmt.Sprintf("kafka-%s-format-%.6x", kafkaVersion, sha256.Sum256([]byte(fmt.Sprint(scram)))), func(dir string) error {
		conf := filepath.Join(dir, "server.properties")
		text := "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:1\ncontroller.listener.names=C\n" +
			"listeners=PLAINTEXT://127.0.0.1:2,C://127.0.0.1:1\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,C:PLAINTEXT\n" +
			"log.dirs=" + dir + "\n"
		return errors.Join(os.WriteFile(conf, []byte(text), 0o644),
			runAs("", slices.Concat(java, []string{"kafka.tools.StorageTool", "format", "-t", "lockrun-test-clusterwA", "-c", conf}, scram)...))
	})
	if err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(dir, bootstrapFile))
}

// properties returns the broker's configuration, with short timeouts for a quick failover.
func (b *Kafka) properties() string {
	var voters []string
	for _, n := range b.cluster.Nodes {
		voters = append(voters, fmt.Sprintf("%d@%s", n.id, n.control))
	}
	n, session := len(b.cluster.Nodes), 3000
	if n == 1 { // a single broker cannot fail over, and must not be fenced on a busy machine
		session = 20_000
	}
	protocol := "PLAINTEXT"
	if b.config.TLS != nil {
		protocol = "SSL"
	}
	if b.config.Users != nil {
		protocol = "SASL_" + protocol
	}
	text := fmt.Sprintf(`process.roles=broker,controller
node.id=%d
controller.quorum.voters=%s
listeners=CLIENT://%s,INNER://%s,CONTROL://%s
advertised.listeners=CLIENT://%s,INNER://%s
listener.security.protocol.map=CLIENT:%s,INNER:PLAINTEXT,CONTROL:PLAINTEXT
controller.listener.names=CONTROL
inter.broker.listener.name=INNER
log.dirs=%s
auto.create.topics.enable=%t
auto.leader.rebalance.enable=false
default.replication.factor=%d
min.insync.replicas=%d
broker.heartbeat.interval.ms=250
broker.session.timeout.ms=%d
controller.quorum.election.timeout.ms=500
controller.quorum.fetch.timeout.ms=1000
replica.lag.time.max.ms=2000
replica.fetch.backoff.ms=100
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
initial.broker.registration.timeout.ms=%d
`, b.id, strings.Join(voters, ","), b.Process.Addr(), b.inner, b.control, b.Addr(), b.inner, protocol, b.data(), b.config.AutoCreate,
		n, n/2+1, session, waitTimeout.Milliseconds())
	return text + b.config.secure()
}

// secure returns the properties for authentication, TLS and ACLs.
func (c *KafkaConfig) secure() (text string) {
	if c.TLS != nil {
		text += "listener.name.client.ssl.keystore.type=PEM\nlistener.name.client.ssl.keystore.location=" + c.TLS.bundle() + "\n"
	}
	if c.Users != nil {
		text += "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n" +
			"listener.name.client.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;\n" +
			"listener.name.client.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;\n" +
			"listener.name.client.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required"
		for name, password := range c.Users {
			text += fmt.Sprintf(" user_%s=%q", name, password)
		}
		text += ";\n"
	}
	if c.OnlyPlain {
		text += "listener.name.client.sasl.enabled.mechanisms=PLAIN\n"
	}
	if c.ACL { // this package and the brokers connect anonymously
		text += "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n"
	}
	return text
}

// Addr returns the advertised address, which is the proxy's if there is one.
func (b *Kafka) Addr() string {
	if b.Proxy != nil {
		return b.Proxy.Addr()
	}
	if b.config.ByName {
		return fmt.Sprint(HostName, ":", b.port)
	}
	return b.Process.Addr()
}

// Cluster returns the broker's cluster. A single broker has one too.
func (b *Kafka) Cluster() *KafkaCluster { return b.cluster }

// URL returns the backend URL of a topic on this broker.
func (b *Kafka) URL(topic string) string { return b.cluster.URL(topic) }

// URL returns the backend URL of a topic, with all brokers and the first user, if any.
func (c *KafkaCluster) URL(topic string) string {
	u, config := &url.URL{Scheme: "kafka", Host: hosts(c.Nodes), Path: "/" + topic}, c.Nodes[0].config
	if config.Users != nil {
		name := slices.Min(slices.Collect(maps.Keys(config.Users)))
		u.User = url.UserPassword(name, config.Users[name])
	}
	if config.TLS != nil {
		u.RawQuery = "tls=true&ca=" + url.QueryEscape(config.TLS.File)
	}
	return u.String()
}

// fetchKafka downloads the broker from Maven Central.
func fetchKafka(dir string) error {
	pom := filepath.Join(dir, "pom.xml")
	return errors.Join(os.WriteFile(pom, []byte(kafkaPOM), 0o644), runAs("", "mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies",
		"-DincludeScope=runtime", "-DoutputDirectory="+filepath.Join(dir, "lib")))
}
