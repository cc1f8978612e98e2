package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

const kubernetesPart = "kubernetes-1.34"

// One self-signed certificate is both the CA and the server certificate of the API server and the
// kubelet. Its key also signs service account tokens.
const (
	certificateFile = scratchDir + "/tls.crt"
	keyFile         = scratchDir + "/tls.key"
)

const kubeconfig = `apiVersion: v1
kind: Config
current-context: it
contexts: [{name: it, context: {cluster: it, user: it}}]
clusters: [{name: it, cluster: {server: "https://` + nodeAddress + `", certificate-authority: ` + certificateFile + `}}]
users: [{name: it, user: {token: admin}}]
`

// containerdConfig sets restrict_oom_score_adj, because the sandbox may lack the capability to
// lower a process's OOM score.
const containerdConfig = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "` + pauseImage + `"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "` + scratchDir + `/cni"}
`

const networkConfig = `{"cniVersion": "1.0.0", "name": "pods", "plugins": [
	{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "10.88.0.0/22"}}]}`

// kubeletConfig sets protectKernelDefaults, so that the kubelet checks kernel settings but does not
// change them.
const kubeletConfig = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
address: ` + nodeAddress + `
tlsCertFile: ` + certificateFile + `
tlsPrivateKeyFile: ` + keyFile + `
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
protectKernelDefaults: true
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
resolvConf: ""
`

var apiClient *http.Client

// startCluster starts a single-node Kubernetes cluster.
func startCluster() {
	if !hasCgroupV1() {
		fail("the sandbox's kubelet needs cgroup v1; boot with systemd.unified_cgroup_hierarchy=0, or select other platforms with -on")
	}

	config := write(scratchDir+"/kubeconfig", kubeconfig)
	check(os.Setenv("KUBECONFIG", config))
	check(os.Setenv("PATH", cacheDir+"/"+kubernetesPart+"/bin:"+os.Getenv("PATH")))

	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: makeCertificate()}, MaxIdleConnsPerHost: 20}
	apiClient = &http.Client{Transport: transport, Timeout: time.Minute}

	startDaemon("etcd", "--data-dir", scratchDir+"/etcd",
		"--listen-client-urls", "http://127.0.0.1:2379", "--advertise-client-urls", "http://127.0.0.1:2379")
	startDaemon("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
		"--bind-address="+nodeAddress, "--advertise-address="+nodeAddress, "--secure-port=443", "--service-cluster-ip-range=10.96.0.0/24",
		"--tls-cert-file="+certificateFile, "--tls-private-key-file="+keyFile, "--kubelet-preferred-address-types=InternalIP",
		"--authorization-mode=RBAC", "--token-auth-file="+write(scratchDir+"/tokens", "admin,admin,0,system:masters\n"),
		"--service-account-issuer=https://kubernetes", "--service-account-key-file="+certificateFile, "--service-account-signing-key-file="+keyFile)

	write(scratchDir+"/cni/10-pods.conflist", networkConfig)
	startDaemon("containerd", "--config", write(scratchDir+"/containerd.toml", containerdConfig))
	await("containerd is ready", func() bool { return try("ctr", "version").code == 0 })
	importImages()

	await("the API server is ready", func() bool { return get("/readyz") == "ok" })
	startDaemon("kube-controller-manager", "--kubeconfig="+config, "--leader-elect=false", "--secure-port=0", "--root-ca-file="+certificateFile,
		"--controllers=cronjob,job,deployment,replicaset,serviceaccount,root-ca-cert-publisher,garbagecollector,nodelifecycle,resourcequota")
	startDaemon("kube-scheduler", "--kubeconfig="+config, "--leader-elect=false", "--secure-port=0")
	startDaemon("kubelet", "--kubeconfig="+config, "--node-ip="+nodeAddress, "--config", write(scratchDir+"/kubelet.yaml", kubeletConfig))

	await("the node is ready", func() bool {
		node := getObject[object]("/api/v1/nodes/node")
		return node.is("Ready") && len(node.Spec.Taints) == 0
	})
}

func makeCertificate() *x509.CertPool {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	keyBytes, err := x509.MarshalECPrivateKey(key)
	check(err)

	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.ParseIP(nodeAddress)}, IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = "node"
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(err)

	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	write(certificateFile, string(text))
	write(keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyBytes})))

	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return pool
}

// get returns the body of the API server's response, or "" if the request fails. It is much cheaper
// than running kubectl.
func get(path string) string {
	request, err := http.NewRequest(http.MethodGet, "https://"+nodeAddress+path, nil)
	check(err)
	request.Header.Set("Authorization", "Bearer admin")

	response, err := apiClient.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

// getObject fetches and decodes an API object. It returns the zero value if the request fails, for
// example because the object does not exist.
func getObject[T any](format string, a ...any) (value T) {
	if text := get(fmt.Sprintf(format, a...)); text != "" {
		check(json.Unmarshal([]byte(text), &value))
	}
	return value
}

// object holds the fields of a node, Job or pod that the cases need.
type object struct {
	Metadata struct{ Name string }
	Spec     struct {
		Taints             []struct{}
		ServiceAccountName string
	}
	Status struct {
		Conditions        []struct{ Type, Status string }
		QOSClass, PodIP   string
		ContainerStatuses []struct {
			ContainerID  string
			RestartCount int
			Ready        bool
			State        struct{ Running *struct{} }
		}
	}
}

// is reports whether a condition of the object, such as Ready, is true.
func (o object) is(condition string) bool {
	for _, c := range o.Status.Conditions {
		if c.Type == condition {
			return c.Status == "True"
		}
	}
	return false
}
