package testserver

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// ZooKeeperConfig configures a server.
type ZooKeeperConfig struct {
	TLS         *Certs // require TLS and a client certificate
	RequireSASL bool   // close the sessions of clients that do not use SASL
	Heap        string // the JVM's maximum heap size, such as "1g", if the default is too small
}

// ZooKeeper is one ZooKeeper server, alone or in an ensemble.
type ZooKeeper struct {
	*Process
	config ZooKeeperConfig
	plain  int // the port without TLS, which serves the four-letter commands
}

// StartZooKeeper starts one server, which takes about two seconds.
func StartZooKeeper(t TB, config ZooKeeperConfig) *ZooKeeper {
	t.Helper()
	return StartEnsemble(t, 1, config).Servers[0]
}

// Ensemble is a cluster of ZooKeeper servers.
type Ensemble struct {
	t       TB
	Servers []*ZooKeeper
}

// StartEnsemble starts n servers and waits until all are serving.
func StartEnsemble(t TB, n int, config ZooKeeperConfig) *Ensemble {
	t.Helper()
	Need(t, "java", "zookeeper.jar")
	e := &Ensemble{t: t}
	var processes []*Process
	var members string
	for i := range n {
		z := &ZooKeeper{prepare(t, "zookeeper"), config, 0}
		if z.plain = z.port; config.TLS != nil {
			z.plain = freePort(t)
		}
		if n > 1 {
			members += fmt.Sprintf("server.%d=127.0.0.1:%d:%d\n", i+1, freePort(t), freePort(t))
		}
		z.argv = z.java()
		z.fill = func() error {
			return errors.Join(os.WriteFile(filepath.Join(z.dir, "zoo.cfg"), []byte(z.configuration()+members), 0o644),
				os.WriteFile(filepath.Join(z.data(), "myid"), fmt.Appendln(nil, i+1), 0o644))
		}
		if n == 1 { // a member of an ensemble only serves once a majority is up
			z.ready = func() error {
				if z.Mode() == "" {
					return errors.New("the server is not serving yet")
				}
				return listens(z.port)
			}
		}
		e.Servers, processes = append(e.Servers, z), append(processes, z.Process)
	}
	run(processes...)
	if n > 1 {
		e.Roles()
	}
	return e
}

func (z *ZooKeeper) java() []string {
	jars := []string{find("zookeeper.jar"), find("slf4j-simple.jar")}
	if z.config.TLS != nil {
		netty, _ := filepath.Glob(filepath.Join(filepath.Dir(jars[0]), "netty-*.jar"))
		jars = append(jars, netty...)
	}
	return jvm("-Xms32m", "-Xmx"+cmp.Or(z.config.Heap, "256m"), "-Dzookeeper.4lw.commands.whitelist=*", "-Dzookeeper.admin.enableServer=false", "-Dzookeeper.jmx.log4j.disable=true",
		"-Dzookeeper.cnxTimeout=500", "-Dzookeeper.enforceQuota=true",
		"-cp", strings.Join(jars, ":"), "org.apache.zookeeper.server.quorum.QuorumPeerMain", filepath.Join(z.dir, "zoo.cfg"))
}

// configuration returns zoo.cfg. forceSync is off because no test cuts the power. syncLimit is four
// seconds, so that a busy machine does not cause an election.
func (z *ZooKeeper) configuration() string {
	text := fmt.Sprintf("tickTime=200\ndataDir=%s\nclientPort=%d\nclientPortAddress=127.0.0.1\nmaxClientCnxns=0\nminSessionTimeout=400\n"+
		"maxSessionTimeout=600000\nforceSync=no\nsyncLimit=20\ninitLimit=100\n", z.data(), z.plain)
	if c := z.config.TLS; c != nil {
		text += fmt.Sprintf("secureClientPort=%d\nsecureClientPortAddress=127.0.0.1\nserverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n"+
			"ssl.clientAuth=need\nssl.keyStore.location=%s\nssl.keyStore.type=PEM\nssl.trustStore.location=%s\nssl.trustStore.type=PEM\n", z.port, c.bundle(), c.File)
	}
	if z.config.RequireSASL {
		text += "sessionRequireClientSASLAuth=true\nauthProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n"
	}
	return text
}

// URL returns the backend URL of this server. Each test should use its own chroot, such as
// "/test1".
func (z *ZooKeeper) URL(chroot string) string {
	return (&Ensemble{Servers: []*ZooKeeper{z}}).URL(chroot)
}

// URL returns the backend URL of the ensemble.
func (e *Ensemble) URL(chroot string) string {
	u := &url.URL{Scheme: "zookeeper", Host: hosts(e.Servers), Path: chroot}
	if c := e.Servers[0].config.TLS; c != nil {
		u.RawQuery = "tls=true&" + c.Query()
	}
	return u.String()
}

// Word sends a four-letter command like "srvr", with a timeout of 5 s.
func (z *ZooKeeper) Word(word string) (string, error) {
	c, err := net.DialTimeout("tcp", addr(z.plain), 5*time.Second)
	if err != nil {
		return "", err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(5 * time.Second))
	if _, err := io.WriteString(c, word); err != nil {
		return "", err
	}
	text, err := io.ReadAll(c)
	return string(text), err
}

// Mode returns "standalone", "leader" or "follower", or "" if the server is not serving.
func (z *ZooKeeper) Mode() string {
	text, _ := z.Word("srvr")
	_, mode, _ := strings.Cut(text, "Mode: ")
	mode, _, _ = strings.Cut(mode, "\n")
	return mode
}

// Roles waits until all running servers serve, and returns their leader and its followers.
func (e *Ensemble) Roles() (leader *ZooKeeper, followers []*ZooKeeper) {
	e.t.Helper()
	await(e.t, "an election", func() error {
		in := map[string][]*ZooKeeper{}
		for _, z := range e.Servers {
			if mode := z.Mode(); z.Running() {
				in[mode] = append(in[mode], z)
			}
		}
		if len(in["leader"]) != 1 || len(in[""]) > 0 {
			return fmt.Errorf("%d leaders, %d followers", len(in["leader"]), len(in["follower"]))
		}
		leader, followers = in["leader"][0], in["follower"]
		return nil
	})
	return leader, followers
}
