package testscripts

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestKubernetesExample applies the unmodified examples to a namespace that enforces the restricted
// Pod Security Standard. The cluster has no nodes, so the test runs each pod's command itself, with
// the pod's service account and environment.
func TestKubernetesExample(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()

	k := testserver.StartKubernetes(t)
	k.Kubectl("create", "namespace", "shop")
	k.Kubectl("label", "namespace", "shop", "pod-security.kubernetes.io/enforce=restricted")
	k.Kubectl("apply", "-n", "shop", "-f", filepath.Join(repo, "examples/kubernetes"))

	h := exampleHost(t).with("KUBERNETES_SERVICE_HOST=", "KUBECONFIG="+k.Admin(), "LOCKRUN_BACKEND_TIMEOUT=30s")
	h.await("the namespace refuses an unrestricted pod", func() bool {
		const spec = `{"serviceAccountName": "order-relay", "containers": [{"name": "a", "image": "a"}]}`
		out, _ := admit(h, spec)
		return strings.Contains(out, "violates PodSecurity")
	})

	h.sub("CronJob", func(h *host) { testCronJob(h, k) })
	h.sub("Deployment", func(h *host) { testStandbyPod(h, k) })
	h.sub("serve", func(h *host) { testServePod(h, k) })
	h.sub("wrapped", func(h *host) { testWrappedCronJob(h, k) })
	h.sub("two clusters", func(h *host) { testTwoClusters(h, k) })
}

func testCronJob(h *host, k *testserver.Kubernetes) {
	p := readPod(h, k, "cronjob/order-reconcile", "{.spec.jobTemplate.spec.template.spec}")
	args := p.args(h.program("order-reconcile", "echo reconciled $LOCKRUN_RUN_ID; exit ${CODE:-0}"))
	option := func(name string) string { return args[slices.Index(args, name)+1] }

	starts := k.Kubectl("get", "-n", "shop", "cronjob/order-reconcile", "-o", "jsonpath=CRON_TZ={.spec.timeZone} {.spec.schedule}")
	if starts != option("--schedule") {
		h.t.Errorf("--schedule is %q, but the CronJob's schedule is %q", option("--schedule"), starts)
	}

	grace, err := time.ParseDuration(option("--grace"))
	if err != nil || p.TerminationGracePeriodSeconds < grace.Seconds()+5 {
		h.t.Errorf("terminationGracePeriodSeconds is %v, want at least 5 seconds more than --grace %v (error: %v)", p.TerminationGracePeriodSeconds, grace, err)
	}

	doctor := append([]string{"doctor", "--json"}, args[:slices.Index(args, "--")]...)
	findings := h.with("KUBERNETES_SERVICE_HOST=127.0.0.1").lockrun(0, doctor...).stdout()
	if !strings.Contains(findings, `"check":"terminationGracePeriodSeconds"`) {
		h.t.Errorf("doctor does not mention the grace period: %s", findings)
	}

	// Move the schedule so that the latest tick was twelve hours ago.
	args[slices.Index(args, "--schedule")+1] = time.Now().UTC().Add(-12 * time.Hour).Format("CRON_TZ=UTC 4 15 * * *")
	p.named("failing").with("CODE=3").lockrun(3, args...)
	retry := p.named("retry").lockrun(0, args...).stdout()
	p.named("manual").lockrun(0, args...).wantsMessage("lockrun: warning: nothing ran", "is done")

	rerun := p.named("rerun").with("LOCKRUN_RERUN=true").lockrun(0, args...).stdout()
	if !strings.HasPrefix(retry, "reconciled 20") || rerun != retry {
		h.t.Errorf("the retry printed %q, and the rerun %q", retry, rerun)
	}

	failures := p.named("reader").lockrun(0, "history", "--json", "--outcome", "failed").stdout()
	if !strings.Contains(failures, `"holder":"failing"`) {
		h.t.Errorf("the history does not name the pod: %s", failures)
	}
}

func testStandbyPod(h *host, k *testserver.Kubernetes) {
	p := readPod(h, k, "deployment/order-relay", "{.spec.template.spec}")
	probe := p.Containers[0].ReadinessProbe.Exec.Command[1:]
	args := p.args(h.program("order-relay", `exec 9>alone
flock -n 9 || exit
echo relaying
until rm fail 2>/dev/null; do sleep 0.05; done
exit 3`))

	standBy := func(name string) *run {
		r := p.named(name).with("CI=true").start(args...)
		h.await(name+" waits", func() bool { return strings.Contains(r.stderr(), "waiting") })
		p.named(name).lockrun(1, probe...)
		return r
	}
	leads := func(name string, r *run) {
		h.await(name+" runs the command", func() bool { return r.stdout() == "relaying\n" })
		p.named(name).lockrun(0, probe...)
	}

	a := p.named("a").start(args...)
	leads("a", a)

	// Simulate the deletion of the holder's pod.
	b := standBy("b")
	a.signal(syscall.SIGTERM)
	a.wants(143)
	leads("b", b)

	// Make the holder's command fail.
	a = standBy("a")
	h.touch("fail")
	b.wants(3)
	leads("a", a)
}

func testServePod(h *host, k *testserver.Kubernetes) {
	p := readPod(h, k, "deployment/lockrun", "{.spec.template.spec}")
	if command := p.Containers[0].Command; !strings.HasPrefix(command[len(command)-1], "127.0.0.1:") {
		h.t.Errorf("other pods can reach the dashboard: %q", command)
	}
	p.named("writer").lockrun(69, "--key", "written", "--", "true")

	probe := p.Containers[1].ReadinessProbe.HTTPGet.Path
	for ; len(p.Containers) > 0; p.Containers = p.Containers[1:] {
		address := p.named("page").with("LOCKRUN_VERBOSE=true").start(p.args("127.0.0.1:0")...).address()

		h.await("the server is ready", func() bool {
			resp, err := http.Get("http://" + address + probe)
			testutil.Check(h.t, err)
			defer resp.Body.Close()

			return resp.StatusCode == http.StatusOK
		})
	}
}

// pod is a pod's spec, and a host that authenticates as the pod's service account.
type pod struct {
	host *host

	ServiceAccountName            string
	TerminationGracePeriodSeconds float64
	Containers                    []struct {
		Command, Args []string
		Env           []struct {
			Name, Value string
			ValueFrom   struct{ FieldRef struct{ FieldPath string } }
		}
		ReadinessProbe struct {
			Exec    struct{ Command []string }
			HTTPGet struct{ Path string }
		}
	}
}

// admit creates a pod in dry-run mode, to test whether the API server admits spec.
func admit(h *host, spec string) (string, error) {
	cmd := h.command("kubectl", "create", "--raw", "/api/v1/namespaces/shop/pods?dryRun=All", "-f", "-")
	cmd.Stdin = strings.NewReader(`{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": ` + spec + "}")

	out, err := cmd.CombinedOutput()
	return string(out), err
}

// readPod returns the pod of a workload, and requires the namespace to admit the pod.
func readPod(h *host, k *testserver.Kubernetes, workload, path string) *pod {
	spec := k.Kubectl("get", "-n", "shop", workload, "-o", "jsonpath="+path)
	if out, err := admit(h, spec); err != nil {
		h.t.Fatalf("%v: %s", err, out)
	}

	var p pod
	testutil.Check(h.t, json.Unmarshal([]byte(spec), &p))
	if command := p.Containers[0].Command; command[0] != "lockrun" {
		h.t.Errorf("PID 1 is %q, want lockrun", command)
	}

	var token struct{ Status json.RawMessage }
	url := fmt.Sprintf("/api/v1/namespaces/shop/serviceaccounts/%s/token", p.ServiceAccountName)
	response := h.bash(`echo {} | kubectl create --raw "$1" -f -`, url).wants(0).stdout()
	testutil.Check(h.t, json.Unmarshal([]byte(response), &token))

	p.host = h.with("KUBECONFIG=" + k.Config(k.URL(), string(token.Status)))
	return &p
}

// args returns the pod's arguments to lockrun, with the final argument replaced by last.
func (p *pod) args(last string) []string {
	all := slices.Concat(p.Containers[0].Command, p.Containers[0].Args)
	return append(all[1:len(all)-1], last)
}

// named returns a host with the environment that the kubelet would give a pod called name.
func (p *pod) named(name string) *host {
	fields := map[string]string{"metadata.name": name, "metadata.namespace": "shop"}

	h := p.host
	var earlier []string
	for _, e := range p.Containers[0].Env {
		value := strings.NewReplacer(earlier...).Replace(e.Value) + fields[e.ValueFrom.FieldRef.FieldPath]
		earlier = append(earlier, "$("+e.Name+")", value)
		h = h.with(e.Name + "=" + value)
	}

	return h
}
