package testscripts

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests check that the Dockerfiles, the workflows, goreleaser.yaml and the Makefile are
// consistent, without using Docker or GitHub. "make package-test" builds the packages and images.

const (
	imageFile       = "packaging/Dockerfile"
	jobImageFile    = "examples/kubernetes/Dockerfile"
	releaseWorkflow = ".github/workflows/release.yml"
	ciWorkflow      = ".github/workflows/ci.yml"
	smokeWorkflow   = ".github/workflows/smoke.yml"
)

type releaserConfig struct {
	Before struct{ Hooks []string }
	Builds []struct{ Goos, Goarch, Env, Flags, Tags, Ldflags []string }
}

type releaseJob struct {
	Needs       []string
	Uses, If    string
	Permissions map[string]string
	Strategy    struct {
		Matrix struct{ Include []struct{ Arch string } }
	}
	Steps []struct {
		Run  string
		With struct{ Run string } // a script that runs in a virtual machine
	}
}

func releaseJobs(t *testing.T, file string) map[string]releaseJob {
	var workflow struct {
		Permissions map[string]string
		Jobs        map[string]releaseJob
	}
	readYAML(t, file, &workflow)

	if !maps.Equal(workflow.Permissions, map[string]string{"contents": "read"}) {
		t.Errorf("%s has the default permissions %v, want only contents: read", file, workflow.Permissions)
	}
	return workflow.Jobs
}

func (j releaseJob) script() (script string) {
	for _, step := range j.Steps {
		script += step.Run + step.With.Run + "\n"
	}
	return script
}

// firstMatch returns the pattern's first group.
func firstMatch(t *testing.T, text, pattern string) string {
	t.Helper()

	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no %s in:\n%s", pattern, text)
	}
	return found[1]
}

// commandOutput runs command in dir and returns its combined output. It clears MAKEFLAGS, because
// the tests may be running under make.
func commandOutput(t *testing.T, dir string, command ...string) string {
	t.Helper()

	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "CGO_ENABLED=1")

	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v: %s", command, err, out)
	}
	return string(out)
}

func TestDockerfilesCopyAllThatMakeBuildNeeds(t *testing.T) {
	t.Parallel()
	need(t, "make")

	const upToTheBuild = `(?ms)^(FROM .*?^RUN make build)$`
	stage := firstMatch(t, readRepo(t, imageFile), upToTheBuild)
	if other := firstMatch(t, readRepo(t, jobImageFile), upToTheBuild); other != stage {
		t.Errorf("the build stage of %s differs from that of %s:\n%s", jobImageFile, imageFile, other)
	}

	dir := t.TempDir()
	for _, line := range regexp.MustCompile(`(?m)^COPY (.*) (\S+)$`).FindAllStringSubmatch(stage, -1) {
		commandOutput(t, repo, "sh", "-c", "cp -R "+line[1]+` "$0"`, filepath.Join(dir, line[2]))
	}

	// go list fails on a missing package or embedded file, and compiles nothing.
	commandOutput(t, dir, "make", "-s", "build", "GO=go list -deps . #")
}

func TestImagesAndWorkflowsUseModuleGoVersion(t *testing.T) {
	want := firstMatch(t, readRepo(t, "go.mod"), `(?m)^toolchain go(\d+\.\d+)`)

	for _, file := range []string{imageFile, jobImageFile, releaseWorkflow, ciWorkflow} {
		if got := firstMatch(t, readRepo(t, file), `golang:([\d.]+)`); got != want {
			t.Errorf("%s has Go %s, and go.mod has %s", file, got, want)
		}
	}
}

// The images get their binary from "make build" and the packages from goreleaser, so both must use
// the same build flags.
func TestLinuxPackagesAreBuiltLikeMakeBuild(t *testing.T) {
	t.Parallel()
	need(t, "make")

	var releaser releaserConfig
	readYAML(t, "goreleaser.yaml", &releaser)

	flags := commandOutput(t, repo, "make", "-s", "build", "GOOS=linux", "GO=printenv GOFLAGS #")
	ldflags := firstMatch(t, commandOutput(t, repo, "make", "-n", "build", "CAN_STATIC=yes"), `-ldflags '(.*?)'`)
	want := strings.Fields(flags + ldflags)

	var arches []string
	for _, b := range releaser.Builds {
		if !slices.Contains(b.Goos, "linux") {
			continue
		}
		arches = append(arches, b.Goarch...)

		got := slices.Concat(b.Flags, []string{"-tags=" + strings.Join(b.Tags, ",")}, strings.Fields(strings.Join(b.Ldflags, " ")))
		if !slices.Equal(got, want) || !slices.Contains(b.Env, "CGO_ENABLED=1") {
			t.Errorf("goreleaser builds %s with %s %s, but make build uses cgo and %s", b.Goarch, b.Env, got, want)
		}
	}

	var images []string
	for _, machine := range releaseJobs(t, releaseWorkflow)["images"].Strategy.Matrix.Include {
		images = append(images, machine.Arch)
	}
	if len(arches) == 0 || !slices.Equal(images, arches) {
		t.Errorf("there are packages for %s, and images for %s", arches, images)
	}
}

func TestNothingIsPublishedBeforeCI(t *testing.T) {
	jobs := releaseJobs(t, releaseWorkflow)

	if jobs["ci"].Uses != "./"+ciWorkflow || !strings.Contains(releaseJobs(t, ciWorkflow)["ci"].script(), "\n.ci/run\n") {
		t.Errorf("the job ci does not run .ci/run")
	}

	if jobs["smoke"].Uses != "./"+smokeWorkflow {
		t.Errorf("the job smoke does not run %s", smokeWorkflow)
	}

	// The images wait for the packages, because goreleaser checks the tag.
	order := map[string]string{"ci": "", "smoke": "", "packages": "ci smoke", "images": "packages", "manifest": "images"}
	for name, job := range jobs {
		if before, known := order[name]; !known || strings.Join(job.Needs, " ") != before || job.If != "" {
			t.Errorf("the job %s needs %q, with the condition %q; the order is %v", name, job.Needs, job.If, order)
		}
	}
}

func TestEachPublishedSystemHasASmokeTest(t *testing.T) {
	var releaser releaserConfig
	readYAML(t, "goreleaser.yaml", &releaser)

	smoke := releaseJobs(t, smokeWorkflow)
	jobs := map[string]releaseJob{"darwin": smoke["macos"], "freebsd": smoke["freebsd"], "linux": releaseJobs(t, releaseWorkflow)["images"]}
	for _, b := range releaser.Builds {
		for _, system := range b.Goos {
			if !strings.Contains(jobs[system].script(), "scripts/smoke ") {
				t.Errorf("no job runs scripts/smoke on %s", system)
			}
		}
	}
}

func TestImagesGoToTheWorkflowsOwnAccount(t *testing.T) {
	t.Parallel()
	need(t, "bash")

	h := newHost(t, "", "").with("GITHUB_REPOSITORY=Some-Fork/Locks", "GITHUB_REF_NAME=v1.2.3", "ARCH=arm64")
	h.program("docker", `cat >/dev/null; echo "$*"`)

	jobs := releaseJobs(t, releaseWorkflow)
	for job, want := range map[string]string{
		"images":   "push ghcr.io/some-fork/locks:1.2.3-arm64\n",
		"manifest": "--tag ghcr.io/some-fork/locks:latest ghcr.io/some-fork/locks:1.2.3-amd64 ghcr.io/some-fork/locks:1.2.3-arm64\n",
	} {
		steps := jobs[job].Steps
		if calls := h.bash(steps[len(steps)-1].Run).wants(0).stdout(); !strings.HasSuffix(calls, want) {
			t.Errorf("the job %s calls docker with\n%s", job, calls)
		}
	}
}

func TestOnlyTheWorkflowPublishes(t *testing.T) {
	t.Parallel()
	need(t, "make")

	script := releaseJobs(t, releaseWorkflow)["packages"].script()
	inWorkflow := commandOutput(t, repo, "sh", "-c", firstMatch(t, script, `(?m)^(make dist.*)`)+" -n")
	byHand := commandOutput(t, repo, "make", "dist", "-n")

	if strings.Contains(inWorkflow, "--snapshot") || !strings.Contains(byHand, "--snapshot") {
		t.Errorf("the workflow runs\n%s\nand make dist runs\n%s", inWorkflow, byHand)
	}

	packageOf := map[string]string{"musl-gcc": "musl-tools", "aarch64-linux-gnu-gcc": "gcc-aarch64-linux-gnu"}
	for _, compiler := range regexp.MustCompile(`CC=([\w-]+)`).FindAllStringSubmatch(readRepo(t, "goreleaser.yaml"), -1) {
		if !slices.Contains(strings.Fields(script), packageOf[compiler[1]]) {
			t.Errorf("the workflow does not install %s", compiler[1])
		}
	}
}

func TestMismatchedTagStopsRelease(t *testing.T) {
	t.Parallel()
	need(t, "bash")

	var releaser releaserConfig
	readYAML(t, "goreleaser.yaml", &releaser)
	hook := firstMatch(t, strings.Join(releaser.Before.Hooks, "\n"), `(.*\{\{ \.Version \}\}.*)`)

	h := newHost(t, "", "")
	h.bash("mkdir dist-docs; lockrun help man >dist-docs/lockrun.1").wants(0)
	version := firstMatch(t, h.lockrun(0, "version").stdout(), `lockrun (.*)`)

	for tag, code := range map[string]int{version: 0, "0.0.1": 1, version + "0": 1, "1" + version: 1, version[:len(version)-1]: 1} {
		h.bash(strings.ReplaceAll(hook, "{{ .Version }}", tag)).wants(code)
	}
}

func TestOldGoStopsRelease(t *testing.T) {
	t.Parallel()
	need(t, "bash")

	script := releaseJobs(t, releaseWorkflow)["packages"].script()
	check := firstMatch(t, script, `(?ms)^(have=.*?^\}$).*^make dist`)

	h := newHost(t, "", "")
	h.bash(`printf 'go 1.26.0\n\ntoolchain go1.26.12\n' >go.mod`).wants(0)
	h.program("go", `test "$GOTOOLCHAIN $*" = "local env GOVERSION" && echo "$INSTALLED"`)

	for version, code := range map[string]int{
		"go1.26.12": 0, "go1.26.13": 0, "go1.27.0": 0,
		"go1.26.8": 1, "go1.25.20": 1, "go1.26rc1": 1, "": 1,
	} {
		h.with("INSTALLED=" + version).bash(check).wants(code)
	}
}

// scripts/image-test must build the same Dockerfiles as the documented "docker build" commands.
func TestDocumentedImageBuildsAreTested(t *testing.T) {
	tested := readRepo(t, "scripts/image-test")

	for _, file := range []string{"docs/install.md", "docs/kubernetes.md", imageFile, jobImageFile, releaseWorkflow} {
		build := firstMatch(t, readRepo(t, file), `docker (build -f \S+ )`)
		if !strings.Contains(tested, build) {
			t.Errorf("%s has %q, and scripts/image-test does not", file, build)
		}
	}
}
