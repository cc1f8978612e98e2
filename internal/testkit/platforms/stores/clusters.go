package main

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

type object = map[string]any

func stageEtcd(h *host, k kind) event {
	certs, query := h.setUpTLS(k)
	e := testserver.StartEtcds(h, 1, certs, "--bcrypt-cost=4")[0]
	h.use("etcd://" + e.Addr() + query)

	var response struct {
		Token  string
		Header struct {
			Member string `json:"member_id"`
		}
	}
	post := func(what string, body object) {
		client := &httpclient.HTTP{Direct: true}
		defer client.Close()

		header := map[string]string{}
		if response.Token != "" {
			header["Authorization"] = response.Token
		}

		_, err := client.Ask(context.Background(), "POST", e.URL()+"/v3/"+what, header, body, &response)
		h.must(err)
	}

	if k == password || k == restart { // a restart invalidates authentication tokens
		post("auth/user/add", object{"name": "root", "password": oldSecret})
		post("auth/role/add", object{"name": "root"})
		post("auth/user/grant", object{"user": "root", "role": "root"})
		post("auth/enable", object{})
		h.useWithPassword("etcd://root@" + e.Addr())
	}

	change := func() {
		post("auth/authenticate", object{"name": "root", "password": oldSecret})
		post("auth/user/changepw", object{"name": "root", "password": newSecret})
	}
	noSpace := func(action string) {
		post("maintenance/status", object{})
		post("maintenance/alarm", object{"action": action, "alarm": "NOSPACE", "memberID": response.Header.Member})
	}

	return map[kind]event{
		restart:     {begin: e.Kill, end: e.Restart},
		password:    {begin: change, end: h.takeNewPassword},
		certificate: h.rotateCA(e.Restart),
		writes:      {begin: func() { noSpace("ACTIVATE") }, end: func() { noSpace("DEACTIVATE") }},
	}[k]
}

// freeze is an admission policy that rejects every write of lockrun's Leases. A quota would only
// reject new Leases.
const freeze = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: freeze}
spec:
  matchConstraints:
    resourceRules:
    - {apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [leases]}
  validations:
  - expression: request.namespace != 'default'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: freeze}
spec: {policyName: freeze, validationActions: [Deny]}
`

// stageKubernetes uses a service account with a Role, to cover the moment after a restart when the
// API server has not yet loaded its Roles.
func stageKubernetes(h *host, k kind) event {
	api := testserver.StartKubernetes(h)
	api.Kubectl("create", "serviceaccount", "job")
	api.Kubectl("create", "role", "job", "--verb=get,list,watch,create,update,delete", "--resource=leases")
	api.Kubectl("create", "rolebinding", "job", "--role=job", "--serviceaccount=default:job", "--user=client")
	api.AwaitPermissions("client")

	h.served, h.trusted = api.Certs, testserver.NewCerts(h)
	h.trusted.ReplaceWith(h, h.served)

	takeToken := func() {
		var account struct{ Token string }
		h.must(json.Unmarshal([]byte(api.Account("job")), &account))
		h.write("token", account.Token)
	}
	takeToken()

	user := "tokenFile: token"
	if k == certificate {
		user = fmt.Sprintf("client-certificate: %s, client-key: %s", h.trusted.File, h.trusted.KeyFile)
	}
	h.env = append(h.env, "KUBECONFIG="+h.write("kubeconfig", fmt.Sprintf(`{current-context: it,
		contexts: [{name: it, context: {cluster: it, user: it}}], users: [{name: it, user: {%s}}],
		clusters: [{name: it, cluster: {server: %q, certificate-authority: %s}}]}`, user, h.named(api.URL()), h.trusted.File)))
	h.use("kubernetes://default")

	revoke := func() {
		api.Kubectl("delete", "serviceaccount", "job")
		api.Kubectl("create", "serviceaccount", "job")
	}
	policy := h.write("freeze.yaml", freeze)

	return map[kind]event{
		restart:     {begin: api.Kill, end: api.Restart},
		password:    {begin: revoke, end: takeToken},
		certificate: h.rotateCA(api.Restart),
		writes:      {begin: func() { api.Kubectl("create", "-f", policy) }, end: func() { api.Kubectl("delete", "-f", policy) }},
	}[k]
}

func stageNATS(h *host, k kind) event {
	certs, query := h.setUpTLS(k)
	config := []string{"authorization { users: [{user: job, password: " + oldSecret + "}] }"}
	if certs != nil {
		config = append(config, fmt.Sprintf("tls { cert_file: %s, key_file: %s, ca_file: %[1]s, verify: true }", certs.File, certs.KeyFile))
	}

	n := testserver.StartNATS(h, config...)
	h.useWithPassword("nats://job@" + n.Addr() + "/jobs" + query)

	maxMessage := func(bytes int32) {
		conn, err := nats.Connect(n.Addr(), nats.UserInfo("job", oldSecret))
		h.must(err)
		defer conn.Close()

		streams, err := conn.JetStream()
		h.must(err)
		info, err := streams.StreamInfo("KV_jobs")
		h.must(err)

		info.Config.MaxMsgSize = bytes
		_, err = streams.UpdateStream(&info.Config)
		h.must(err)
	}

	return map[kind]event{
		restart:     {begin: n.Kill, end: n.Restart},
		password:    {begin: func() { n.Reload(oldSecret, newSecret) }, end: h.takeNewPassword},
		certificate: h.rotateCA(n.Restart),
		writes:      {begin: func() { maxMessage(1) }, end: func() { maxMessage(-1) }},
	}[k]
}

func stageZooKeeper(h *host, k kind) event {
	certs, query := h.setUpTLS(k)
	z := testserver.StartZooKeeper(h, testserver.ZooKeeperConfig{TLS: certs})
	h.useWithPassword("zookeeper://job@" + z.Addr() + "/jobs" + query)

	digest := sha1.Sum([]byte("job:" + newSecret))
	handOver := "setAcl -R /jobs digest:job:" + base64.StdEncoding.EncodeToString(digest[:]) + ":cdrwa"
	administer := func(commands ...string) {
		z.Administer(append([]string{"addauth digest job:" + oldSecret, "addauth digest job:" + newSecret}, commands...)...)
	}

	return map[kind]event{
		restart: {begin: z.Kill, end: z.Restart},
		// Set the ACL twice, to cover nodes that are created during the first pass.
		password:    {begin: func() { administer(handOver, handOver) }, end: h.takeNewPassword},
		certificate: h.rotateCA(z.Restart),
		writes:      {begin: func() { administer("setquota -B 1 /jobs") }, end: func() { administer("delquota /jobs") }},
	}[k]
}

// stageKafka stops the broker cleanly, because after SIGKILL the restarted broker would wait for
// its old session to expire.
func stageKafka(h *host, k kind) event {
	certs, query := h.setUpTLS(k)
	b := testserver.StartKafka(h, testserver.KafkaConfig{TLS: certs, ByName: h.byName, Users: map[string]string{"job": oldSecret}})
	if query == "" {
		query = "?tls=false"
	}
	h.useWithPassword("kafka://job@" + b.Addr() + "/jobs" + query + "&sasl=scram-sha-512")

	reload := func() { b.Quit(); b.Restart() }
	maxMessage := func(bytes string) { b.Cluster().SetTopic("jobs", "max.message.bytes", bytes) }

	return map[kind]event{
		restart:     {begin: b.Quit, end: b.Restart},
		password:    {begin: func() { b.SetPassword("job", newSecret); reload() }, end: h.takeNewPassword},
		certificate: h.rotateCA(reload),
		writes:      {begin: func() { maxMessage("1") }, end: func() { maxMessage("1048588") }},
	}[k]
}
