package testscripts

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestKubernetesRerun follows "Run a tick again" on each documented form of CronJob. The latest
// tick has always failed too, so a Job that ignored the requested run id would start that tick.
func TestKubernetesRerun(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	needKustomize(t)
	k := testserver.StartKubernetes(t)

	for _, form := range []cronJobForm{
		{name: "readme", zone: "Etc/UTC", apply: applyReadmeCronJob},
		{name: "example", zone: "Etc/UTC", apply: applyExampleCronJob},
		{name: "component", zone: "Europe/Berlin", apply: applyWrappedCronJob},
	} {
		t.Run(form.name+"-report", func(t *testing.T) { rerunReport(installCronJob(t, k, form, false)) })
		t.Run(form.name+"-payment", func(t *testing.T) { rerunPayment(installCronJob(t, k, form, true)) })
	}
}

func rerunReport(c *dailyCronJob) {
	missed, failed, latest := c.tick(2), c.tick(1), c.tick(0)
	c.failTicks(c.tick(3), failed)

	c.rerun("failed", failed).wantsPods(0, []int{0}, failed)
	c.rerun("was missed", missed).wantsPods(0, []int{0}, missed)

	// A tick that has succeeded needs the options of its own row. If the repetition fails,
	// Kubernetes must not retry it.
	c.rerun("failed", failed).wantsPods(0, []int{0})
	c.rerun("has succeeded", failed).wantsPods(0, []int{0}, failed)
	c.rerun("has succeeded", missed).wantsPods(3, []int{3}, missed)

	// A mistyped id is not a tick, so every pod refuses it.
	mistyped := c.rerun("failed", strings.Replace(failed, ":00:00Z", ":01:00Z", 1))
	mistyped.wantsPods(0, slices.Repeat([]int{64}, mistyped.Spec.BackoffLimit+1))

	c.rerun("failed", latest).wantsPods(0, []int{0}, latest)
}

func rerunPayment(c *dailyCronJob) {
	const row = "has started with `--attempts 1`"
	older, failed := c.tick(2), c.tick(1)
	c.failTicks(older, failed)

	c.rerun(row, failed).wantsPods(0, []int{0}, failed)

	// If the second attempt fails too, the Job's retries must not make a third.
	again := c.rerun(row, older)
	again.wantsPods(3, append([]int{3}, slices.Repeat([]int{75}, again.Spec.BackoffLimit)...), older)

	c.rerun("has succeeded", failed).wantsPods(3, []int{3}, failed)
}

// cronJobForm is one of the documented ways to put lockrun into a CronJob.
type cronJobForm struct {
	name, zone string
	apply      func(*dailyCronJob)
}

// dailyCronJob is the CronJob sales-report, in a namespace and with a store of its own. The cluster
// has no controllers or nodes, so the test runs each pod's command itself.
type dailyCronJob struct {
	*host
	form      cronJobForm
	namespace string
	payment   bool      // the job has --attempts 1
	latest    time.Time // the latest tick
}

func installCronJob(t *testing.T, k *testserver.Kubernetes, form cronJobForm, payment bool) *dailyCronJob {
	zone, err := time.LoadLocation(form.zone)
	testutil.Check(t, err)

	// Choose a daily time that cannot arrive during the test, and that no clock change skips.
	now, hour := time.Now().In(zone), 6
	if now.Hour() < 12 {
		hour = 18
	}
	latest := time.Date(now.Year(), now.Month(), now.Day(), hour, 0, 0, 0, zone)
	if latest.After(now) {
		latest = latest.AddDate(0, 0, -1)
	}

	// No form may depend on the image's time zone.
	h := exampleHost(t)
	h = h.with("TZ=Asia/Shanghai", "KUBERNETES_SERVICE_HOST=", "KUBECONFIG="+h.file("kubeconfig"), "LOCKRUN_BACKEND_TIMEOUT=30s")
	c := &dailyCronJob{host: h, form: form, namespace: filepath.Base(t.Name()), payment: payment, latest: latest}

	c.write("kubeconfig", c.read(k.Admin()))
	c.shell("kubectl create namespace " + c.namespace + "; kubectl config set-context --current --namespace " + c.namespace)
	for _, name := range []string{"job.sh", "report"} {
		c.program(name, `echo "$LOCKRUN_RUN_ID" >>started; exit $CODE`)
	}

	form.apply(c)
	return c
}

// readmeCronJob supplies the fields that the README's excerpt omits.
const readmeCronJob = `apiVersion: batch/v1
kind: CronJob
metadata: {name: sales-report}
spec:
  schedule: "0 6 * * *"
  timeZone: Etc/UTC
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: report
              image: registry.example/sales-report:1.0
`

func applyReadmeCronJob(c *dailyCronJob) {
	manifest := readmeCronJob
	for line := range strings.Lines(blocksOf(c.t, "README.md", "yaml")[0]) {
		manifest += strings.Repeat(" ", 14) + line
	}
	manifest = c.replace(manifest, " --,", " --standby, 2h, --,") // a standby does not rerun a failure
	if c.payment {
		manifest = c.replace(manifest, " --,", ` --attempts, "1", --,`)
	}

	c.write("cronjob.yaml", c.replace(manifest, "0 6 * * *", c.schedule()))
	c.shell("kubectl apply -f cronjob.yaml")
}

func applyExampleCronJob(c *dailyCronJob) {
	manifest := c.replace(readRepo(c.t, "examples/kubernetes/cronjob.yaml"), "/usr/local/bin/order-reconcile", "report")
	manifest = c.replace(manifest, "order-reconcile", "sales-report")
	if c.payment {
		manifest = c.replace(manifest, `"--",`, `"--attempts", "1", "--",`)
	}

	c.backend = "kubernetes://" + c.namespace
	c.write("cronjob.yaml", c.replace(manifest, "30 2 * * *", c.schedule()))
	c.shell("kubectl apply -f cronjob.yaml")
}

func applyWrappedCronJob(c *dailyCronJob) {
	testutil.Check(c.t, os.CopyFS(c.file("examples"), os.DirFS(filepath.Join(repo, "examples/kubernetes"))))

	manifest := readRepo(c.t, "examples/kubernetes/wrapped/cronjob.yaml")
	if c.payment {
		manifest += `              env: [{name: LOCKRUN_ATTEMPTS, value: "1"}]` + "\n"
	}

	c.write("examples/wrapped/cronjob.yaml", c.replace(manifest, "0 6 * * *", c.schedule()))
	c.shell("kubectl apply -k examples/wrapped")
}

func (c *dailyCronJob) schedule() string { return fmt.Sprintf("0 %d * * *", c.latest.Hour()) }

// tick returns the run id of the tick that is daysBefore days older than the latest.
func (c *dailyCronJob) tick(daysBefore int) string {
	return c.latest.AddDate(0, 0, -daysBefore).UTC().Format(time.RFC3339)
}

// failTicks records a failure for each of the older ticks, and then lets the CronJob's own pod fail
// for the latest.
func (c *dailyCronJob) failTicks(older ...string) {
	options := []string{"--key", "sales-report", "--schedule", "CRON_TZ=" + c.form.zone + " " + c.schedule()}
	if c.payment {
		options = append(options, "--attempts", "1")
	}
	for _, tick := range older {
		c.with("CODE=3").lockrun(3, slices.Concat(options, []string{"--run-id", tick, "--", "report"})...)
	}

	c.shell("kubectl create job scheduled --from=cronjob/sales-report")
	scheduled := c.takeJob("scheduled")
	scheduled.Spec.BackoffLimit = 0
	scheduled.wantsPods(3, []int{3}, c.tick(0))

	history := c.lockrun(0, "history", "sales-report").stdout()
	for _, tick := range older {
		if !strings.Contains(history, tick) {
			c.t.Errorf("the history does not show the run id %s:\n%s", tick, history)
		}
	}
}

// rerun follows the manual's recipe for tick, with the row of its table whose condition contains
// state. Every command and option comes from the text.
func (c *dailyCronJob) rerun(state, tick string) *createdJob {
	c.t.Helper()
	recipe := firstMatch(c.t, readRepo(c.t, "docs/kubernetes.md"), `(?s)\n## Run a tick again\n(.*?)\n## `)
	c.shell(firstMatch(c.t, recipe, "(?s)```sh\n(.*?)```"))

	options := []string{c.replace(firstMatch(c.t, recipe, "add `([^`]*)` to lockrun's arguments, just before `--`"), "TICK", tick)}
	if c.form.name == "component" {
		options = append(options, firstMatch(c.t, recipe, "With the kustomize component, also add `(.*?)`"))
	}
	remedy := firstMatch(c.t, recipe, `(?m)^\|[^|]*`+regexp.QuoteMeta(state)+`[^|]*\|(.*)\|$`)
	for _, option := range regexp.MustCompile("`(--.*?)`").FindAllStringSubmatch(remedy, -1) {
		options = append(options, option[1])
	}

	file := firstMatch(c.t, recipe, `>(\S+\.yaml)\n`)
	manifest := c.read(c.file(file))
	item := firstMatch(c.t, manifest, `(?m)^( +- )--$`)
	manifest = c.replace(manifest, item+"--\n", item+strings.Join(append(options, "--\n"), "\n"+item))

	if set := regexp.MustCompile("set the Job's `spec\\.(\\w+)` to (\\w+)").FindStringSubmatch(remedy); set != nil {
		manifest = regexp.MustCompile(`(?m)^  `+set[1]+`:.*\n`).ReplaceAllString(manifest, "")
		manifest = c.replace(manifest, "\nspec:\n", "\nspec:\n  "+set[1]+": "+set[2]+"\n")
	}
	c.write(file, manifest)

	c.shell(firstMatch(c.t, recipe, "Then run `(.*?)`"))
	return c.takeJob(firstMatch(c.t, recipe, `kubectl create job (\S+)`))
}

// createdJob is a Job as the API server has stored it, with its defaults.
type createdJob struct {
	cronJob *dailyCronJob
	Spec    struct {
		BackoffLimit int
		Template     podTemplate
	}
}

// takeJob reads a Job, and deletes it to free its name.
func (c *dailyCronJob) takeJob(name string) *createdJob {
	j := &createdJob{cronJob: c}
	testutil.Check(c.t, json.Unmarshal([]byte(c.shell("kubectl get -o json job "+name)), j))
	c.shell("kubectl delete job " + name)

	j.Spec.Template.Metadata.Name, j.Spec.Template.Metadata.Namespace = name, c.namespace
	return j
}

// wantsPods runs pods as the Job controller would, until one succeeds or backoffLimit is exceeded.
// The job's program exits with code. It checks the pods' exit codes, and the ticks that started.
func (j *createdJob) wantsPods(code int, wantCodes []int, wantTicks ...string) {
	c, pod := j.cronJob, j.Spec.Template
	c.t.Helper()
	c.write("started", "")
	argv, env := pod.start(pod.Spec.Containers[0], map[string]string{"backend": c.backend, "holder": "eu"})

	var codes []int
	var log string
	for len(codes) <= j.Spec.BackoffLimit && !slices.Contains(codes, 0) {
		r := c.at("").with(env...).with(fmt.Sprint("CODE=", code)).start(argv[1:]...)
		c.await("the pod exits", r.exited)
		codes, log = append(codes, r.code), log+r.stderr()
	}

	if ticks := strings.Fields(c.read(c.file("started"))); !slices.Equal(ticks, wantTicks) || !slices.Equal(codes, wantCodes) {
		c.t.Fatalf("%q started the ticks %q and exited with %v, want %q and %v:\n%s", argv, ticks, codes, wantTicks, wantCodes, log)
	}
}

func (c *dailyCronJob) shell(script string) string {
	c.t.Helper()
	return c.bash(script).slow().wants(0).stdout()
}

func (c *dailyCronJob) write(name, text string) { testutil.WriteFile(c.t, c.file(name), text, 0o600) }

// replace replaces every occurrence of from, and requires at least one.
func (c *dailyCronJob) replace(text, from, to string) string {
	c.t.Helper()
	if !strings.Contains(text, from) {
		c.t.Fatalf("no %q in:\n%s", from, text)
	}
	return strings.ReplaceAll(text, from, to)
}
