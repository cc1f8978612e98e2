package testscripts

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testserver"
)

// TestKubernetesExample applies the examples, and runs the CronJob's command with its account.
func TestKubernetesExample(t *testing.T) {
	t.Parallel()
	k := testserver.StartKubernetes(t)
	folder := filepath.Join(repo, "examples/kubernetes")
	k.Kubectl("apply", "-f", filepath.Join(folder, "role.yaml"), "-f", filepath.Join(folder, "cronjob.yaml"), "-f", filepath.Join(folder, "serve.yaml"))
	var o cronJob
	check(t, json.Unmarshal([]byte(k.Kubectl("get", "cronjob", "order-reconcile", "-o", "json")), &o))
	o.check(t)
	pod := o.Spec.JobTemplate.Spec.Template.Spec
	c := pod.Containers[0]
	h := newHost(t, c.Env[0].Value, "").with("KUBERNETES_SERVICE_HOST=", "KUBECONFIG="+k.Config(k.URL(), k.Account(pod.ServiceAccountName)), "LOCKRUN_HOLDER=a-pod")
	args := append(slices.Clone(c.Args[:len(c.Args)-1]), h.program("order-reconcile", "echo reconciled $LOCKRUN_RUN_ID"))
	first, second := h.lockrun(0, args...).stdout(), h.lockrun(0, args...).stdout()
	if !strings.HasPrefix(first, "reconciled 20") || second == first { // the tick is done, but the next one may just have come
		t.Errorf("it said %q, and then %q", first, second)
	}
	if out := h.lockrun(0, "history", "--json", "order-reconcile").stdout(); !strings.Contains(out, "a-pod") {
		t.Errorf("the history does not name the pod: %s", out)
	}
}

// cronJob is what is looked at of a CronJob.
type cronJob struct {
	Spec struct {
		Schedule, TimeZone, ConcurrencyPolicy string
		JobTemplate                           struct {
			Spec struct {
				Template struct {
					Spec struct {
						ServiceAccountName            string
						RestartPolicy                 string
						TerminationGracePeriodSeconds float64
						Containers                    []struct {
							Command, Args []string
							Env           []struct {
								Name, Value string
								ValueFrom   struct{ FieldRef struct{ FieldPath string } }
							}
						}
					}
				}
			}
		}
	}
}

// check compares Kubernetes' settings with lockrun's own, and has the doctor look at those.
func (o *cronJob) check(t *testing.T) {
	t.Helper()
	pod := o.Spec.JobTemplate.Spec.Template.Spec
	if !slices.Contains([]string{"Allow", "Forbid", "Replace"}, o.Spec.ConcurrencyPolicy) || !slices.Contains([]string{"Never", "OnFailure"}, pod.RestartPolicy) || len(pod.Containers) != 1 {
		t.Fatalf("%+v", o)
	}
	c := pod.Containers[0]
	if len(c.Command) != 1 || c.Command[0] != "lockrun" {
		t.Errorf("PID 1 is %q", c.Command)
	}
	holder := false
	for _, e := range c.Env {
		holder = holder || e.Name == "LOCKRUN_HOLDER" && e.ValueFrom.FieldRef.FieldPath == "metadata.name"
	}
	if !holder {
		t.Errorf("status cannot name the pod: %+v", c.Env)
	}
	after := func(flag string) string {
		i := slices.Index(c.Args, flag)
		if i < 0 {
			t.Fatalf("no %s in %q", flag, c.Args)
		}
		return c.Args[i+1]
	}
	grace, err := time.ParseDuration(after("--grace"))
	if err != nil || pod.TerminationGracePeriodSeconds < grace.Seconds()+5 {
		t.Errorf("%v seconds to end, and a grace of %v, %v", pod.TerminationGracePeriodSeconds, grace, err)
	}
	if after("--schedule") != o.Spec.Schedule || o.Spec.TimeZone != "Etc/UTC" {
		t.Errorf("lockrun names the ticks of %q, and the CronJob starts by %q in %q", after("--schedule"), o.Spec.Schedule, o.Spec.TimeZone)
	}
	h := example(t)
	end := slices.Index(c.Args, "--")
	doctor := h.with("KUBERNETES_SERVICE_HOST=10.0.0.1").lockrun(0, append([]string{"doctor", "--json"}, c.Args[:end]...)...)
	if !strings.Contains(doctor.stdout(), `"check":"terminationGracePeriodSeconds"`) {
		t.Errorf("the doctor says nothing of it: %s", doctor.stdout())
	}
}
