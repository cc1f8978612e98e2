package testscripts

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"go.yaml.in/yaml/v3"
)

// step is what action.yml and a workflow say of one.
type step struct {
	Uses, Run string
	With, Env map[string]string
}

// TestGitHubAction runs examples/ci/github-actions.yml as GitHub's runner would, with a release that this machine serves.
func TestGitHubAction(t *testing.T) {
	t.Parallel()
	need(t, "bash", "curl")
	h := example(t)
	h.program("deploy.sh", "echo deployed >>deployed; sleep 0.2")
	release := h.release("1.2.3")
	var all sync.WaitGroup
	for _, sha := range []string{"a1", "b2", "a1"} { // two pushes, and one of them started again
		all.Go(func() {
			if out, err := h.action(h.backend, sha); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	all.Wait()
	if got := h.read(h.file("deployed")); got != "deployed\ndeployed\n" {
		t.Errorf("%q for two commits, one of them twice", got)
	}
	if out, err := h.action("", "c3"); err == nil || !strings.Contains(out, "backend is empty") {
		t.Errorf("without a store: %v, %s", err, out)
	}
	sums := h.read(release + "/checksums.txt")
	write(t, release+"/checksums.txt", []byte(strings.Repeat("0", 64)+sums[64:]), 0o644)
	if out, err := h.action(h.backend, "d4"); err == nil || !strings.Contains(out, "is not the file that checksums.txt names") {
		t.Errorf("a changed archive: %v, %s", err, out)
	}
	if got := h.read(h.file("deployed")); strings.Count(got, "\n") != 2 {
		t.Error("a step that was refused ran its command")
	}
}

// release serves this lockrun as GitHub does, and returns the release's folder. The host's curl asks here instead of there.
func (h *host) release(version string) string {
	h.t.Helper()
	folder := h.file("www/lockrun/lockrun/releases/download/v" + version)
	changelog := "# Changelog\n\n## [Unreleased]\n\n## [" + version + "] - 2027-01-02\n\n## [1.2.2] - 2027-01-01\n"
	for _, dir := range []string{folder, h.file("action")} {
		check(h.t, os.MkdirAll(dir, 0o755))
	}
	write(h.t, h.file("action/CHANGELOG.md"), []byte(changelog), 0o644)
	check(h.t, os.Symlink(filepath.Join(repo, "packaging"), h.file("action/packaging")))
	var releaser struct {
		Archives []struct {
			Name string `yaml:"name_template"`
		}
	}
	readYAML(h.t, "goreleaser.yaml", &releaser)
	archive := strings.NewReplacer("{{ .ProjectName }}", "lockrun", "{{ .Version }}", version, "{{ .Os }}", runtime.GOOS,
		"{{ .Arch }}", runtime.GOARCH).Replace(releaser.Archives[0].Name)
	pack := exec.Command("sh", "-c", `tar -czf "$1" -C "$2" lockrun && sha256sum "$1" >checksums.txt`, "sh", archive+".tar.gz", binDir)
	pack.Dir = folder
	if out, err := pack.CombinedOutput(); err != nil {
		h.t.Fatalf("%v: %s", err, out)
	}
	server := httptest.NewServer(http.FileServer(http.Dir(h.file("www"))))
	h.t.Cleanup(server.Close)
	curl, err := exec.LookPath("curl")
	check(h.t, err)
	h.program("curl", `for a; do shift; case $a in https://github.com/*) a=`+server.URL+`/${a#https://github.com/};; esac; set -- "$@" "$a"; done
exec `+curl+` "$@"`)
	return folder
}

// action runs the example's step, for a secret and a commit.
func (h *host) action(backend, sha string) (string, error) {
	var workflow struct {
		Jobs map[string]struct{ Steps []step }
	}
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct{ Steps []step }
	}
	readYAML(h.t, "examples/ci/github-actions.yml", &workflow)
	readYAML(h.t, "action.yml", &action)
	caller, callee := workflow.Jobs["deploy"].Steps[1], action.Runs.Steps[0]
	values := []string{"${{ secrets.LOCKRUN_BACKEND }}", backend, "${{ github.sha }}", sha, "${{ github.repository }}", "me/app", "${{ github.run_id }}", "1"}
	given := strings.NewReplacer(values...)
	for name, input := range action.Inputs {
		value, found := caller.With[name]
		if !found {
			value = input.Default
		}
		values = append(values, "${{ inputs."+name+" }}", given.Replace(value))
	}
	cmd := exec.Command("bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", callee.Run)
	cmd.Dir = h.dir
	cmd.Env = []string{"PATH=" + h.dir + ":" + os.Getenv("PATH"), "HOME=" + h.dir, "RUNNER_TEMP=" + h.dir, "GITHUB_ACTION_PATH=" + h.file("action")}
	for _, env := range []map[string]string{caller.Env, callee.Env} {
		for name, value := range env {
			cmd.Env = append(cmd.Env, name+"="+strings.NewReplacer(values...).Replace(value))
		}
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func readYAML(t *testing.T, file string, to any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(readRepo(t, file)), to); err != nil {
		t.Errorf("%s: %v", file, err)
	}
}
