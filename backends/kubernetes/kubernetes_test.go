package kubernetes

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// useKubeconfig simulates a host outside the cluster whose kubeconfig file is config.
func useKubeconfig(t *testing.T, config string) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("KUBECONFIG", config)
}

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

var driver = backendtest.Driver[*Store](Open)

// fresh creates an empty namespace and returns an Opener for it.
func fresh(t *testing.T) backendtest.Opener {
	s, name := driver.Open(t, "kubernetes://default"), strings.ToLower(rand.Text())
	if _, err := s.Ask(t.Context(), "POST", s.cluster.Server+"/api/v1/namespaces", nil, object{"metadata": object{"name": name}}, new(any)); err != nil {
		t.Fatal(err)
	}
	return driver.Opener(t, "kubernetes://"+name)
}

func TestStore(t *testing.T) {
	server := testserver.StartKubernetes(t, "nobody", "reader")
	useKubeconfig(t, server.Admin())
	backendtest.RunStore(t, fresh)
	t.Run("long list", testLongList)
	t.Run("missing namespace", testMissingNamespace)
	t.Run("quota", func(t *testing.T) { testQuota(t, server) })
	t.Run("logins", func(t *testing.T) { testLogins(t, server) })
	testNetwork(t, server)
	t.Run("faults", func(t *testing.T) { testFaults(t, server) })
}

func TestDecompressionIsLimited(t *testing.T) {
	if is := pack("k/a", "", make([]byte, 2*maxDocumentSize)).item("k/a"); len(is.Data) > maxDocumentSize {
		t.Errorf("the document unpacks to %d bytes, which exceeds the limit", len(is.Data))
	}
}
