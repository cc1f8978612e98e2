package testscripts

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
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
	need(t, "bash", "curl", "git")

	h := example(t)
	release := h.release("1.2.3")
	p := newProject(h, githubJob)
	p.testDeployments()

	sums := h.read(release + "/checksums.txt")
	write(t, release+"/checksums.txt", []byte(strings.Repeat("0", 64)+sums[64:]), 0o644)
	p.refuses(p.pipeline(p.push("changed-archive"), ""), "is not the file that checksums.txt names")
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

	// The archive has a link, because each pipeline would take long to unpack the program.
	check(h.t, os.Symlink(h.binary, filepath.Join(folder, "lockrun")))
	pack := exec.Command("sh", "-c", `tar -czf "$1" lockrun && sha256sum "$1" >checksums.txt`, "sh", archive+".tar.gz")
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

// githubJob returns the example's steps after the checkout as one script. The host's store is the secret.
func githubJob(h *host, rollback string) (script string, env []string) {
	var workflow struct {
		Jobs map[string]struct {
			Env   map[string]string
			Steps []step
		}
	}
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct{ Steps []step }
	}
	readYAML(h.t, "examples/ci/github-actions.yml", &workflow)
	readYAML(h.t, "action.yml", &action)
	job := workflow.Jobs["deploy"]
	caller, callee := job.Steps[2], action.Runs.Steps[0]

	values := []string{
		"${{ secrets.LOCKRUN_BACKEND }}", h.backend,
		"${{ inputs.rollback }}", rollback,
		"${{ github.repository }}", "me/app",
		"${{ github.run_id }}", "1",
	}
	given := strings.NewReplacer(values...)
	for name, input := range action.Inputs {
		values = append(values, "${{ inputs."+name+" }}", given.Replace(cmp.Or(caller.With[name], input.Default)))
	}

	env = []string{"LOCKRUN_BACKEND=", "RUNNER_TEMP=" + h.dir, "GITHUB_ACTION_PATH=" + h.file("action")}
	for _, variables := range []map[string]string{job.Env, caller.Env, callee.Env} {
		for name, value := range variables {
			env = append(env, name+"="+strings.NewReplacer(values...).Replace(value))
		}
	}

	return job.Steps[1].Run + "\n" + callee.Run, env
}

func readYAML(t *testing.T, file string, to any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(readRepo(t, file)), to); err != nil {
		t.Errorf("%s: %v", file, err)
	}
}
