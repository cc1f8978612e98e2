package testscripts

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// builtCronJob is the part of kustomize's output that the tests inspect.
type builtCronJob struct {
	Metadata struct{ Annotations map[string]string }
	Spec     struct {
		Schedule    string
		JobTemplate struct {
			Spec struct{ Template podTemplate }
		} `yaml:"jobTemplate"`
	}
}

func TestComponentWrapsAnyCronJob(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	needKustomize(t)

	const (
		plain    = "lockrun-bin lockrun-install+ only+: "
		defaults = " on redis://shared, waits 2m: "
	)
	want := []string{
		plain + `eu-bare at "CRON_TZ=UTC @daily"` + defaults + "job",
		plain + `eu-by-hand at ""` + defaults + "job",
		plain + `eu-hollow at "CRON_TZ=UTC @daily"` + defaults + "job",
		plain + `eu-shards/$(JOB_COMPLETION_INDEX) at "CRON_TZ=UTC @daily"` + defaults + "job",
		plain + `eu-utc at "CRON_TZ=UTC */5 * * * *"` + defaults + "job|--key|1",
		`lockrun-bin lockrun-install+ proxy only+: staging-bare at "" on kubernetes://staging, waits 6m: job`,
		`lockrun-bin data lockrun-install+ fetch work++ beside: eu-full at "CRON_TZ=Asia/Tokyo 0 9 * * mon-fri"` + defaults +
			"sh|-c|echo Europe/Berlin >/data/out",
		"only: not wrapped",
	}

	built := exampleHost(t).bash(`kubectl kustomize "$1"`, filepath.Join(repo, "testscripts/testdata/cronjobs")).slow().wants(0)

	var got []string
	for _, cronJob := range readCronJobs(t, built.stdout()) {
		p := cronJob.Spec.JobTemplate.Spec.Template
		got = append(got, p.summary())

		if notes := cronJob.Metadata.Annotations; len(notes) > 0 && !reflect.DeepEqual(notes, map[string]string{"command": "kept"}) {
			t.Errorf("the component leaves the annotations %v behind", notes)
		}
		if len(p.Spec.InitContainers) > 0 {
			checkInstaller(t, p.Spec.InitContainers[0], p.Spec.Containers[0])
		}
	}

	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if strings.Contains(built.stdout(), "\nlockrun:") || built.stderr() != "" {
		t.Errorf("the component leaves something behind:\n%s%s", built.stderr(), built.stdout())
	}
}

// checkInstaller checks that the init container has the job's resources and security context, so
// that any quota or policy that admits the job admits both. OpenShift, for example, rejects a user
// ID that it did not assign.
func checkInstaller(t *testing.T, installer, job container) {
	t.Helper()

	got, want := fmt.Sprint(installer.Resources, installer.SecurityContext), fmt.Sprint(job.Resources, job.SecurityContext)
	if got != want {
		t.Errorf("the init container has %s, want the job's %s", got, want)
	}
}

// summary lists the pod's volumes and containers (with a "+" for each volume mount), followed by
// what its first container runs.
func (p podTemplate) summary() string {
	var words []string
	for _, v := range p.Spec.Volumes {
		words = append(words, v.Name)
	}
	for _, c := range slices.Concat(p.Spec.InitContainers, p.Spec.Containers) {
		words = append(words, c.Name+strings.Repeat("+", len(c.VolumeMounts)))
	}
	parts := strings.Join(words, " ")

	argv, env := p.start(p.Spec.Containers[0], map[string]string{"backend": "redis://shared"})
	if len(argv) == 0 {
		return parts + ": not wrapped"
	}

	option := func(name string) string { return config.Variable(env, "LOCKRUN_"+name) }
	return fmt.Sprintf("%s: %s at %q on %s, waits %s: %s", parts, strings.TrimPrefix(argv[1], "--key="),
		option("SCHEDULE"), option("BACKEND"), option("WAIT"), strings.Join(argv[slices.Index(argv, "--")+1:], "|"))
}

func TestComponentErrorsNameTheCronJob(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	needKustomize(t)

	manifest := readRepo(t, "examples/kubernetes/wrapped/cronjob.yaml")
	edited := func(old, replacement string) string { return strings.Replace(manifest, old, replacement, 1) }
	inJob := func(line string) string { return edited("      template:", "      "+line+"\n      template:") }
	inPod := func(line string) string { return edited("restartPolicy: Never", line) }

	for name, c := range map[string]struct{ manifest, remedy string }{
		"no command":     {edited("command: [report]", ""), "has no command"},
		"empty command":  {edited("[report]", "[]"), "has no command"},
		"null command":   {edited("[report]", "null"), "has no command"},
		"wrapped twice":  {edited("      template:", "      template:\n        metadata: {annotations: {lockrun-key: k}}"), "only once"},
		"sidecar":        {manifest + "            - {name: proxy, image: stranger}\n", "restartPolicy Always"},
		"completions":    {inJob("completions: 3"), "completionMode Indexed"},
		"work queue":     {inJob("parallelism: 3"), "completionMode Indexed"},
		"interval":       {edited("0 6 * * *", "@every 48h"), "five standard cron fields"},
		"days":           {edited("0 6 * * *", "0 0 */2 * 1"), "a range like 1-31"},
		"long lease":     {edited("args: [--yesterday]", "env: [{name: LOCKRUN_TTL, value: 10m}]"), "set LOCKRUN_WAIT above LOCKRUN_TTL, with both within two intervals"},
		"Windows":        {inPod("nodeSelector: {kubernetes.io/os: windows}"), "Windows"},
		"two namespaces": {manifest + "---\n" + edited("metadata:", "metadata:\n  namespace: staging"), "set LOCKRUN_KEY"},
	} {
		t.Run(name, func(t *testing.T) {
			h := withComponent(t)
			testutil.WriteFile(t, h.file("wrapped/cronjob.yaml"), c.manifest, 0o644)

			output := h.bash("kubectl kustomize wrapped").slow().wants(1).stderr()
			if !strings.Contains(output, "/sales-report.") || !strings.Contains(output, c.remedy) {
				t.Errorf("the error lacks the CronJob's name or the remedy: %s", output)
			}
		})
	}
}

// The API server accepts each of these schedules, at least before Kubernetes 1.29.
func TestComponentClassifiesSchedules(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	needKustomize(t)

	want := map[string][]string{
		"same": {"@midnight", " 0,30 8-18/2 ? JAN-mar * \n", "0 0 */2 * *", "0 0 1-31/2 * 1", "0 0 * * */2", "0 0 */1 * 1", "0 0 31 2 mon",
			"0 0 29 2 *", "0 0 31 1,2 *", "0 0 31 12 *", "5/10 * * * 1-6/2"},
		"otherDays": {"0 0 */2 * 1", "0 0 1,15 * */2", "0 0 */10 * */3", "0 0 * * mon/2"},
		"unclear":   {"@every 1h", "CRON_TZ=UTC 0 0 * * *", "0 0 1,* * 1", "0,,5 * * * *", "+5 * * * *"},
		"none":      {"0 0 31 2 *", "0 5 30 Feb ?", "* * 30-31 02 *", "0 0 31 4,6,nov *"},
	}

	var manifests []string
	verdictOf := map[string]string{}
	for verdict, schedules := range want {
		for _, expr := range schedules {
			verdictOf[expr] = verdict
			manifests = append(manifests, fmt.Sprintf(`{apiVersion: batch/v1, kind: CronJob, metadata: {name: job-%d}, spec: {schedule: %q,
  jobTemplate: {spec: {template: {spec: {containers: [{name: only}]}}}}}}`, len(manifests), expr))
		}
	}

	h := withComponent(t)
	testutil.WriteFile(t, h.file("component/all.yaml"), strings.Join(manifests, "\n---\n"), 0o644)
	testutil.WriteFile(t, h.file("component/kustomization.yaml"), "resources: [all.yaml]\ntransformers: [inspect.yaml, schedule.yaml]\n", 0o644)

	built := readCronJobs(t, h.bash("kubectl kustomize component").slow().wants(0).stdout())
	if len(built) != len(manifests) {
		t.Errorf("%d of %d CronJobs were built", len(built), len(manifests))
	}
	for _, cronJob := range built {
		expr, verdict := cronJob.Spec.Schedule, cronJob.Metadata.Annotations["ticks"]
		if verdict != verdictOf[expr] {
			t.Errorf("%q is classified as %s, want %s", expr, verdict, verdictOf[expr])
		}
		if _, err := schedule.Parse("CRON_TZ=UTC " + expr); verdict == "same" && err != nil {
			t.Errorf("the component accepts %q, but lockrun rejects it: %v", expr, err)
		}
	}
}

// withComponent returns a host with a copy of examples/kubernetes.
func withComponent(t *testing.T) *host {
	h := exampleHost(t)
	testutil.Check(t, os.CopyFS(h.dir, os.DirFS(filepath.Join(repo, "examples/kubernetes"))))

	return h
}

func readCronJobs(t *testing.T, manifests string) (all []builtCronJob) {
	documents := yaml.NewDecoder(strings.NewReader(manifests))
	for {
		var cronJob builtCronJob
		err := documents.Decode(&cronJob)
		if err == io.EOF {
			return all
		}
		testutil.Check(t, err)

		all = append(all, cronJob)
	}
}
