package main

import (
	"slices"
	"strings"
	"time"
)

var kubernetesCases = []testCase{
	{"cronjob.yaml: a deleted pod shuts down before its successor starts", deletedJobPod},
	{"cronjob.yaml: a pod repeats its release after a short outage", func(t *trial) { podAfterOutage(t) }},
	{"cronjob.yaml: a pod's script repeats its release after a short outage", scriptAfterOutage},
	{"cronjob.yaml: a payment whose schedule is edited as the manual advises runs once", editedScheduleWithDeadline},
	{"cronjob.yaml: a payment whose schedule is edited without a deadline runs twice", editedScheduleWithoutDeadline},
	{"deployment.yaml: a deleted pod hands over", deletedServicePod},
	{"deployment.yaml: a killed container is not Ready while it waits for its own lease", killedServiceContainer},
	{"serve.yaml: other pods can read the metrics, but not job output", servesThePage},
	{"component: the controller's ticks run once in two clusters", twoClusters},
	{"component: the retry after a killed container does the work", killedJobContainer},
	{"component: each shard of an indexed Job runs", shards},
	{"component: a quota admits the pod, and no user ID is hard-coded", underQuota},
	{"component: a native sidecar lets a done tick complete", nativeSidecar},
	{"component: a pod that skips logs the reason", skipSaysWhy},
}

const wrappedCronJob = "sales-report"

// inJobSpec and inContainer return edits that add lines to the wrapped CronJob.
func inJobSpec(lines ...string) []string {
	const next = "      template:"
	return []string{next, "      " + strings.Join(lines, "\n      ") + "\n" + next}
}

func inContainer(line string) []string {
	const last = "args: [--yesterday]"
	return []string{last, last + "\n              " + line}
}

func deletedJobPod(t *trial) {
	n := t.newNamespace("shop")
	n.apply(example("kubernetes/role.yaml"), example("kubernetes/cronjob.yaml"))
	n.start("order-reconcile", "first")
	first := t.nextJob()

	await("the pod is running", func() bool { return n.pod(first.Host).is("Ready") })
	wantText(n.kubectl("exec", first.Host, "--", "lockrun", "doctor", "--key", first.Key).output, "needs up to 1m2s")

	first.oblige()
	n.kubectl("delete", "pod", "--wait=false", first.Host).must()
	first.awaitShutdown()

	second := t.nextJob()
	if second.RunID != first.RunID || second.Attempt != "2" {
		fail("job %+v was followed by %+v, want attempt 2 of the same run id", first.greeting, second.greeting)
	}
	second.exit(0)
	n.awaitCompletion("first")

	n.start("order-reconcile", "by-hand")
	n.awaitCompletion("by-hand")
	wantText(n.log("job-name=by-hand"), "done")
	t.wantNoNewJob()
}

// podAfterOutage removes the schedule, because lockrun itself waits for the store to record a tick.
func podAfterOutage(t *trial, edits ...string) {
	store := startOpenRedis(t)

	n := t.newNamespace("shop")
	cronJob := example("kubernetes/cronjob.yaml", "kubernetes://$(NAMESPACE)", store.url, `"--schedule", "CRON_TZ=Etc/UTC 30 2 * * *", `, "", ` "--wait", "15m",`, "")
	n.apply(edited(cronJob, edits...))
	n.start("order-reconcile", "first")
	j := t.nextJob()

	store.stop()
	j.exit(0)
	await("the release fails", func() bool { return strings.Contains(n.log("job-name=first"), "cannot release the lock") })
	time.Sleep(restOfOutage)
	store.start()

	n.awaitCompletion("first")
	store.wantReleased(j.Key)
}

// scriptAfterOutage runs lockrun as a grandchild of PID 1.
func scriptAfterOutage(t *trial) {
	podAfterOutage(t, "registry.example/order-reconcile:1.0", scriptImage,
		`command: ["lockrun"]`, `command: [sh, -c, '(lockrun "$@"; exit); exit', sh]`)
}

// startDeployment applies deployment.yaml, and returns once one pod runs the service and the other
// is waiting.
func startDeployment(t *trial) (*namespace, *job) {
	n := t.newNamespace("shop")
	n.apply(example("kubernetes/role.yaml"), example("kubernetes/deployment.yaml"))

	j := t.nextJob()
	await("the standby logs that it is waiting", func() bool { return strings.Contains(n.log("app=order-relay"), "waiting") })
	n.awaitOnlyReady(j.Host)

	return n, j
}

func (n *namespace) awaitOnlyReady(name string) {
	await("only "+name+" is Ready", func() bool {
		isWrong := func(pod object) bool { return pod.is("Ready") != (pod.Metadata.Name == name) }
		pods := n.pods("app=order-relay")
		return len(pods) > 0 && !slices.ContainsFunc(pods, isWrong)
	})
}

func deletedServicePod(t *trial) {
	n, j := startDeployment(t)

	n.kubectl("delete", "pod", "--wait=false", j.Host).must()
	j.awaitShutdown()

	n.awaitOnlyReady(t.nextJobWithin(handoverLimit).Host)
}

func killedServiceContainer(t *trial) {
	n, j := startDeployment(t)
	n.killContainer(j.Host)

	sawItWait := false
	await("the lease expires", func() bool {
		c := n.pod(j.Host).Status.ContainerStatuses[0]
		if t.hasNewJob() {
			return true
		}

		restarted := c.RestartCount > 0 && c.State.Running != nil
		if restarted && c.Ready {
			fail("the pod is Ready although its program is not running")
		}
		sawItWait = sawItWait || restarted
		return false
	})

	if !sawItWait {
		fail("the container did not restart before the lease expired, so the test is inconclusive")
	}
	n.awaitOnlyReady(t.nextJob().Host)
}

const neighbourManifest = `apiVersion: v1
kind: Pod
metadata: {name: neighbour}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: neighbour
      image: vendor.example/reports:4.2
      command: [sleep, "3600"]
      securityContext:
        {runAsNonRoot: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}
`

// servesThePage runs on a network plugin that does not enforce NetworkPolicy.
func servesThePage(t *trial) {
	const output, jobPage = "Ann earns 100", "/job?key=payroll"

	n := t.newNamespace("shop")
	try("lockrun", "-b", "kubernetes://"+n.name, "--backend-timeout", "1m", "--key", "payroll", "--live-output",
		"--", "sh", "-c", "printf 'Ann earns %d' 100").must()
	n.apply(example("kubernetes/serve.yaml"))

	var dashboard object
	await("the dashboard is Ready", func() bool {
		for _, dashboard = range n.pods("app=lockrun") {
			return dashboard.is("Ready")
		}
		return false
	})

	other := t.newNamespace("other")
	await("the namespace has a service account", func() bool { return other.kubectl("get", "serviceaccount", "default").code == 0 })
	other.apply(neighbourManifest)
	await("the other pod is Ready", func() bool { return other.pod("neighbour").is("Ready") })

	fetch := func(port, path string) string {
		return other.kubectl("exec", "neighbour", "--", "wget", "-qO-", "http://"+dashboard.Status.PodIP+":"+port+path).output
	}
	wantText(fetch("9170", jobPage), "Connection refused")
	wantText(fetch("9171", jobPage), "404")
	wantText(fetch("9171", "/metrics"), "payroll")

	startDaemon("kubectl", "-n", n.name, "port-forward", "deployment/lockrun", "9170")
	awaitWithin(time.Minute, "a port-forward shows the output", func() bool {
		return strings.Contains(try("busybox", "wget", "-qO-", "http://127.0.0.1:9170"+jobPage).output, output)
	})

	account := "--as=system:serviceaccount:" + n.name + ":" + dashboard.Spec.ServiceAccountName
	for _, verb := range []string{"create", "update", "patch", "delete"} {
		if n.kubectl("auth", "can-i", account, verb, "leases").output != "no\n" {
			fail("the dashboard may %s Leases", verb)
		}
	}
}

// twoClusters simulates two clusters with two namespaces. It changes their CronJob to run every
// minute instead of at 06:00.
func twoClusters(t *trial) {
	clusters := []*namespace{t.newNamespace("eu"), t.newNamespace("us")}
	for _, n := range clusters {
		n.applyWrapped("two-clusters", "0 6 * * *", "* * * * *")
	}

	ran := map[string]bool{}
	await("two ticks have run in one cluster, and were found done in the other", func() bool {
		if t.hasNewJob() {
			j := t.nextJob()
			if ran[j.RunID] || j.Key != wrappedCronJob || !slices.Equal(j.Args, []string{"--yesterday"}) {
				fail("after the ticks %v, an unexpected job started: %+v", ran, j.greeting)
			}
			ran[j.RunID] = true
			j.exit(0)
		}

		return len(ran) >= 2 && strings.Count(t.history(wrappedCronJob, "done"), "\n") >= 2
	})
}

func startWrapped(t *trial, edits ...string) *namespace {
	n := t.newNamespace("shop")
	n.applyWrapped("wrapped", edits...)
	n.start(wrappedCronJob, "first")

	return n
}

func killedJobContainer(t *trial) {
	n := startWrapped(t, inJobSpec("backoffLimit: 1")...)
	n.killContainer(t.nextJob().Host)

	await("the retry starts the job", func() bool {
		n.wantNotFailed("first")
		return t.hasNewJob()
	})
	t.nextJob().exit(0)
	n.awaitCompletion("first")
}

func shards(t *trial) {
	n := startWrapped(t, inJobSpec("completionMode: Indexed", "completions: 3", "parallelism: 3")...)

	// All three shards must run concurrently.
	var keys []string
	for _, j := range []*job{t.nextJob(), t.nextJob(), t.nextJob()} {
		keys = append(keys, j.Key)
		j.exit(0)
	}

	slices.Sort(keys)
	wantText(strings.Join(keys, " "), "sales-report/0 sales-report/1 sales-report/2")
	n.awaitCompletion("first")
}

// quotaManifest allows only the resources of the job's own container.
const quotaManifest = `apiVersion: v1
kind: ResourceQuota
metadata: {name: tight}
spec: {hard: {limits.cpu: 200m, limits.memory: 256Mi, requests.cpu: 200m, requests.memory: 256Mi}}
`

func underQuota(t *trial) {
	n := t.newNamespace("shop")
	n.apply(quotaManifest)

	n.applyWrapped("wrapped", append(inContainer("resources: {limits: {cpu: 200m, memory: 256Mi}}"), "runAsUser: 1000", "")...)
	if built := n.kubectl("get", "cronjob", wrappedCronJob, "-o", "yaml").must(); strings.Contains(built, "runAsUser") {
		fail("the pod sets runAsUser, which OpenShift would reject")
	}
	n.start(wrappedCronJob, "first")

	j := t.nextJob()
	wantText(n.pod(j.Host).Status.QOSClass, "Guaranteed")
	j.exit(0)
	n.awaitCompletion("first")
}

const sidecar = `restartPolicy: Never
          terminationGracePeriodSeconds: 1
          initContainers:
            - name: proxy
              image: vendor.example/reports:4.2
              command: [sleep, "3600"]
              restartPolicy: Always
              securityContext:
                {runAsNonRoot: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}`

func nativeSidecar(t *trial) {
	n := startWrapped(t, "restartPolicy: Never", sidecar)
	t.nextJob().exit(0)
	n.awaitCompletion("first")

	n.start(wrappedCronJob, "again")
	n.awaitCompletion("again")
	t.wantNoNewJob()
}

func skipSaysWhy(t *trial) {
	t.lockrun("pause", wrappedCronJob, "--reason", "bad data").must()
	n := startWrapped(t, append(inJobSpec("backoffLimit: 0"), inContainer(`env: [{name: LOCKRUN_WAIT, value: "0"}]`)...)...)

	await("the Job fails", func() bool { return n.job("first").is("Failed") })
	wantText(n.log("job-name=first"), "bad data")
}
