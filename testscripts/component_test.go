package testscripts

import (
	"encoding/base64"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// podTemplate is the part of a CronJob's pod template that the tests inspect.
type podTemplate struct {
	Metadata struct {
		Name, Namespace string
		Annotations     map[string]string
	}
	Spec struct {
		InitContainers []container `yaml:"initContainers"`
		Containers     []container
		Volumes        []struct{ Name string }
	}
}

type container struct {
	Name, Image   string
	Command, Args []string
	VolumeMounts  []struct{ Name, MountPath string } `yaml:"volumeMounts"`
	Env           []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef struct {
				FieldPath string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
			SecretKeyRef struct{ Name, Key string } `yaml:"secretKeyRef"`
		} `yaml:"valueFrom"`
	}
	Resources       map[string]any
	SecurityContext map[string]any `yaml:"securityContext"`
}

// start returns the command line and environment that the kubelet would give container c. secret is
// the data of the Secret "lockrun".
func (p podTemplate) start(c container, secret map[string]string) (argv, env []string) {
	var values []string
	for _, e := range c.Env {
		value := strings.NewReplacer(values...).Replace(e.Value)
		if from := e.ValueFrom.SecretKeyRef; from.Name == "lockrun" {
			value = secret[from.Key]
		}
		switch field := e.ValueFrom.FieldRef.FieldPath; {
		case field == "metadata.name":
			value = p.Metadata.Name
		case field == "metadata.namespace":
			value = p.Metadata.Namespace
		case strings.HasPrefix(field, "metadata.annotations"):
			value = p.Metadata.Annotations[strings.Trim(strings.TrimPrefix(field, "metadata.annotations"), "[']")]
		}

		env = append(env, e.Name+"="+value)
		values = append(values, "$("+e.Name+")", value)
	}

	for _, word := range slices.Concat(c.Command, c.Args) {
		argv = append(argv, strings.NewReplacer(values...).Replace(word))
	}
	return argv, env
}

func needKustomize(t *testing.T) {
	need(t, "kubectl")

	version, _ := exec.Command("kubectl", "version", "--client").Output()
	if !regexp.MustCompile(`Kustomize Version: v[5-9]`).Match(version) {
		testserver.Missing(t, "kubectl 1.27 is missing here: run make needs")
	}
}

// followRecipe runs the kubectl commands in the comments of an example's kustomization.yaml.
// Namespaces stand in for clusters, and "shop" for the current context.
func followRecipe(h *host, name, store string) {
	needKustomize(h.t)

	recipe := regexp.MustCompile(`(?m)^# +(kubectl .*)`).FindAllStringSubmatch(readRepo(h.t, "examples/kubernetes/"+name+"/kustomization.yaml"), -1)
	here := strings.NewReplacer("kubectl --context", "kubectl -n", "kubectl", "kubectl -n shop", "redis://:PASSWORD@redis.example", store)

	script := `cd "$1"`
	for _, line := range recipe {
		script += "\n" + here.Replace(line[1])
	}
	h.bash(script, filepath.Join(repo, "examples/kubernetes")).wants(0)
}

// readWrapped reads the example's pod template and Secret from the API server.
func readWrapped(h *host, k *testserver.Kubernetes, namespace string) (p podTemplate, spec string, secret map[string]string) {
	const path = `jsonpath={.items[0].spec.jobTemplate.spec.template}{"\n"}{.items[0].spec.jobTemplate.spec.template.spec}{"\n"}{.items[1].data}`
	lines := strings.Split(k.Kubectl("get", "-n", namespace, "cronjob/sales-report", "secret/lockrun", "-o", path), "\n")
	testutil.Check(h.t, json.Unmarshal([]byte(lines[0]), &p))
	testutil.Check(h.t, json.Unmarshal([]byte(lines[2]), &secret))

	for key, encoded := range secret {
		value, err := base64.StdEncoding.DecodeString(encoded)
		testutil.Check(h.t, err)
		secret[key] = string(value)
	}
	return p, lines[1], secret
}

// testWrappedCronJob runs the pod's init container and job container, each as its own user in a
// chroot that contains only what the pod provides.
func testWrappedCronJob(h *host, k *testserver.Kubernetes) {
	followRecipe(h, "wrapped", testserver.StartRedis(h.t, testserver.RedisConfig{}).URL())
	p, spec, secret := readWrapped(h, k, "shop")

	k.Kubectl("create", "-n", "shop", "serviceaccount", "default") // as the controller manager would
	if out, err := admit(h, spec); err != nil {
		h.t.Fatalf("%v: %s", err, out)
	}

	installer, job := p.Spec.InitContainers[0], p.Spec.Containers[0]
	if installer.Image != "registry.example/platform/lockrun:1.0" || job.Image != "vendor.example/reports:4.2" {
		h.t.Errorf("the images are %s and %s", installer.Image, job.Image)
	}

	need(h.t, "root", "unshare")
	runIn := func(root string, c container, argv, env []string) string {
		user := uint32(c.SecurityContext["runAsUser"].(float64))

		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Dir, cmd.Env = "/", append(env, "LOCKRUN_BACKEND_TIMEOUT=30s")
		cmd.SysProcAttr = containedIn(h.file(root), &syscall.Credential{Uid: user, Gid: 65534})

		out, err := cmd.CombinedOutput()
		if err != nil {
			h.t.Fatalf("%q: %v: %s", argv, err, out)
		}
		return string(out)
	}

	// The installer's root mimics the image of packaging/Dockerfile, with an emptyDir volume.
	from, to := "installer"+installer.VolumeMounts[0].MountPath, "job"+job.VolumeMounts[0].MountPath
	h.bash(`umask 022; mkdir -p installer/usr/bin job; mkdir -m 777 "$1"; cp "$2" installer/usr/bin`, from, releaseBinary(h.t)).wants(0)
	argv, env := p.start(installer, secret)
	runIn("installer", installer, argv, env)
	testutil.Check(h.t, os.Rename(h.file(from), h.file(to)))

	argv, env = p.start(job, secret)
	argv = append(argv[:slices.Index(argv, "report")], argv[0], "version") // the chroot has no other program
	first, second := runIn("job", job, argv, env), runIn("job", job, argv, env)
	if !regexp.MustCompile(jobRan).MatchString(first) || strings.Contains(second, first) {
		h.t.Errorf("the first pod of a tick printed %q, and the second %q", first, second)
	}

	history := h.at(secret["backend"]).lockrun(0, "history", "--json", "--outcome", "succeeded", "sales-report").stdout()
	if !regexp.MustCompile(`"run_id":"[-\d]+T0[45]:00:00Z".*"holder":"eu"`).MatchString(history) {
		h.t.Errorf("the history lacks the tick's success on eu: %s", history)
	}
}

// testTwoClusters simulates two clusters that both exhaust their backoffLimit on a failing job.
func testTwoClusters(h *host, k *testserver.Kubernetes) {
	clusters := []string{"eu", "us"}
	for _, name := range clusters {
		k.Kubectl("create", "namespace", name)
	}
	followRecipe(h, "two-clusters", "sqlite://"+h.file("shared.db"))
	h.program("report", `echo "$LOCKRUN_HOLDER $*" >>reports; exit 3`)

	var pods []func() *run
	for _, name := range clusters {
		p, _, secret := readWrapped(h, k, name)
		argv, env := p.start(p.Spec.Containers[0], secret)
		pods = append(pods, func() *run { return h.with(env...).start(argv[1:]...) })
	}

	for i, code := range []int{3, 3, 3, 75, 75, 75} {
		pods[i%2]().wants(code)
	}
	if reports := h.read(h.file("reports")); reports != "eu --yesterday\nus --yesterday\neu --yesterday\n" {
		h.t.Errorf("the reports are %q", reports)
	}
}

// jobRan matches the output of "lockrun version", which serves as the job in an empty root.
const jobRan = `^lockrun \S+\n$`
