package main

import (
	"os"
	"path/filepath"
	"strings"
)

// namespace is a Kubernetes namespace of one trial. It admits only restricted pods, and has the
// Secret that points the Kustomize component to the trial's store.
type namespace struct {
	name string
	dir  string // a copy of examples/kubernetes
}

const namespaceManifest = `apiVersion: v1
kind: Namespace
metadata: {name: NAME, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: v1
kind: Secret
metadata: {name: lockrun}
stringData: {backend: "STORE", holder: NAME}
`

func (t *trial) newNamespace(name string) *namespace {
	n := &namespace{name: t.id + "-" + name}
	n.dir = filepath.Join(scratchDir, n.name)
	check(os.CopyFS(n.dir, os.DirFS(repoDir+"/examples/kubernetes")))

	n.apply(strings.NewReplacer("NAME", n.name, "STORE", t.store()).Replace(namespaceManifest))
	t.logs = append(t.logs, n.describe)
	t.cleanups = append(t.cleanups, func() { n.kubectl("delete", "--wait=false", "--all", "cronjobs,jobs,deployments") })

	return n
}

func (n *namespace) kubectl(args ...string) result {
	return try(append([]string{"kubectl", "-n", n.name}, args...)...)
}

func (n *namespace) apply(manifests ...string) {
	n.kubectl("apply", "-f", write(n.dir+"/applied.yaml", strings.Join(manifests, "---\n"))).must()
}

// applyWrapped applies one of the examples' kustomizations. edits are pairs of old and new text in
// the wrapped CronJob.
func (n *namespace) applyWrapped(kustomization string, edits ...string) {
	write(n.dir+"/wrapped/cronjob.yaml", example("kubernetes/wrapped/cronjob.yaml", edits...))
	n.kubectl("apply", "-k", filepath.Join(n.dir, kustomization)).must()
}

// start creates a Job from a CronJob, without waiting for its schedule.
func (n *namespace) start(cronJob, job string) {
	n.kubectl("create", "job", "--from=cronjob/"+cronJob, job).must()
}

func (n *namespace) awaitCompletion(job string) {
	await("the Job "+job+" is complete", func() bool {
		n.wantNotFailed(job)
		return n.job(job).is("Complete")
	})
}

func (n *namespace) wantNotFailed(job string) {
	if n.job(job).is("Failed") {
		fail("the Job %s has failed", job)
	}
}

func (n *namespace) job(name string) object {
	return getObject[object]("/apis/batch/v1/namespaces/%s/jobs/%s", n.name, name)
}

func (n *namespace) pod(name string) object {
	return getObject[object]("/api/v1/namespaces/%s/pods/%s", n.name, name)
}

// pods returns the pods that match a label selector.
func (n *namespace) pods(selector string) []object {
	return getObject[struct{ Items []object }]("/api/v1/namespaces/%s/pods?labelSelector=%s", n.name, selector).Items
}

// log returns the logs of the pods that match a label selector.
func (n *namespace) log(selector string) (text string) {
	for _, pod := range n.pods(selector) {
		text += get("/api/v1/namespaces/" + n.name + "/pods/" + pod.Metadata.Name + "/log")
	}
	return text
}

// killContainer sends SIGKILL to all processes of a pod's container, to simulate an OOM kill.
func (n *namespace) killContainer(pod string) {
	var id string
	await("the pod's status has a container ID", func() bool {
		for _, c := range n.pod(pod).Status.ContainerStatuses {
			id = strings.TrimPrefix(c.ContainerID, "containerd://")
		}
		return id != ""
	})

	try("ctr", "-n", "k8s.io", "tasks", "kill", "--all", "--signal", "KILL", id).must()
}

func (n *namespace) describe() string {
	return n.kubectl("get", "pods").output + n.kubectl("get", "events", "--field-selector=type=Warning").output + n.log("")
}
