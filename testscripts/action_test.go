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
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// step is a step of a GitHub Actions workflow.
type step struct {
	Uses, Run string
	With, Env map[string]string
}

// TestGitHubAction runs examples/ci/github-actions.yml as GitHub's runner would.
func TestGitHubAction(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "bash", "git", "node")

	newProject(exampleHost(t), githubJob).testDeployments()
}

// The command in the action's "run" input must receive the runner's signal, and must not inherit
// the secrets that the runner gives only to actions.
func TestGitHubActionIsCancelled(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "bash", "node")

	h := exampleHost(t)
	r := h.with("ACTIONS_RUNTIME_TOKEN=secret").action(repo, `trap 'exit 7' INT; env; echo started; while sleep 0.05; do :; done`)
	h.await("the command runs", func() bool { return strings.HasSuffix(r.stdout(), "started\n") })

	r.signal(syscall.SIGINT)
	env := r.wants(7).stdout()
	if strings.Contains(env, "INPUT_") || strings.Contains(env, "=secret") || !strings.Contains(env, "LOCKRUN_HOLDER=me/app#1\n") {
		t.Errorf("unexpected environment in the command:\n%s", env)
	}
	h.lockrun(1, "status", "k")
}

// If lockrun is not in PATH, the action downloads a release from its own repository. A local server
// stands in for GitHub.
func TestGitHubActionDownloads(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	tools := []string{"bash", "curl", "dirname", "grep", "gzip", "node", "sed", "sha256sum", "tar", "tr", "uname"}
	need(t, tools...)

	h := exampleHost(t)
	release, server := h.serveRelease("1.2.3")
	for _, name := range tools {
		path, err := exec.LookPath(name)
		testutil.Check(t, err)
		testutil.Check(t, os.Symlink(path, h.file(name)))
	}

	local := h.with("PATH="+h.dir, "GITHUB_SERVER_URL="+server)
	local.action(h.file("action"), "exit 3").wants(1).wantsMessage("lockrun: a local copy of the action downloads nothing")

	bare := local.with("GITHUB_ACTION_REPOSITORY=Some-Fork/locks")
	bare.with("GITEA_ACTIONS=true").action(h.file("action"), "exit 3").wants(1).wantsMessage("::error::lockrun: on Gitea, the action downloads nothing")
	bare.action(h.file("action"), "exit 3").wants(3)
	added := strings.TrimSpace(h.read(h.file("path")))
	testutil.Check(t, exec.Command(filepath.Join(added, "lockrun"), "version").Run())

	sums := h.read(release + "/checksums.txt")
	testutil.WriteFile(t, release+"/checksums.txt", strings.Repeat("0", 64)+sums[64:], 0o644)
	if output := bare.action(h.file("action"), "exit 3").wants(1).stderr(); !strings.Contains(output, "is not the file that checksums.txt names") {
		t.Errorf("stderr does not report the checksum mismatch: %s", output)
	}
}

// action starts the main step of the action in dir, with the key "k".
func (h *host) action(dir, command string) *run {
	env := append(h.runnerVariables(), "INPUT_KEY=k", "INPUT_BACKEND="+h.backend, "INPUT_RUN="+command)
	return h.with(env...).bash(`exec node "$1/packaging/github-action/main.mjs"`, dir)
}

func (h *host) runnerVariables() []string {
	return []string{"LOCKRUN_BACKEND=", "RUNNER_TEMP=" + h.dir, "GITHUB_PATH=" + h.file("path"), "GITHUB_STATE=" + h.file("STATE"),
		"GITHUB_REPOSITORY=me/app", "GITHUB_RUN_ID=1"}
}

// serveRelease serves the binary under test as a GitHub release, and returns the release's
// directory and the server's URL.
func (h *host) serveRelease(version string) (releaseDir, url string) {
	h.t.Helper()
	releaseDir = h.file("www/Some-Fork/locks/releases/download/v" + version)
	changelog := "# Changelog\n\n## [Unreleased]\n\n## [" + version + "] - 2027-01-02\n\n## [1.2.2] - 2027-01-01\n"
	for _, dir := range []string{releaseDir, h.file("action")} {
		testutil.Check(h.t, os.MkdirAll(dir, 0o755))
	}
	testutil.WriteFile(h.t, h.file("action/CHANGELOG.md"), changelog, 0o644)
	testutil.Check(h.t, os.CopyFS(h.file("action/packaging"), os.DirFS(filepath.Join(repo, "packaging"))))
	var releaser struct {
		Archives []struct {
			Name string `yaml:"name_template"`
		}
	}
	readYAML(h.t, "goreleaser.yaml", &releaser)
	archive := strings.NewReplacer("{{ .ProjectName }}", "lockrun", "{{ .Version }}", version, "{{ .Os }}", runtime.GOOS,
		"{{ .Arch }}", runtime.GOARCH).Replace(releaser.Archives[0].Name)

	// Archive a symlink, because unpacking the real binary in every pipeline would be slow.
	testutil.Check(h.t, os.Symlink(h.binary, filepath.Join(releaseDir, "lockrun")))
	pack := exec.Command("sh", "-c", `tar -czf "$1" lockrun && sha256sum "$1" >checksums.txt`, "sh", archive+".tar.gz")
	pack.Dir = releaseDir
	if out, err := pack.CombinedOutput(); err != nil {
		h.t.Fatalf("%v: %s", err, out)
	}
	server := httptest.NewServer(http.FileServer(http.Dir(h.file("www"))))
	h.t.Cleanup(server.Close)
	return releaseDir, server.URL
}

// githubJob returns the example's steps after the checkout as one script. The secret
// LOCKRUN_BACKEND is set to h.backend.
func githubJob(h *host, rollback string) (script string, env []string) {
	var workflow struct {
		Jobs map[string]struct {
			Env   map[string]string
			Steps []step
		}
	}
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct{ Main string }
	}
	readYAML(h.t, "examples/ci/github-actions.yml", &workflow)
	readYAML(h.t, "action.yml", &action)
	job := workflow.Jobs["deploy"]
	caller := job.Steps[2]

	given := strings.NewReplacer("${{ secrets.LOCKRUN_BACKEND }}", h.backend, "${{ inputs.rollback }}", rollback)
	env = h.runnerVariables()
	for name, input := range action.Inputs {
		env = append(env, "INPUT_"+strings.ToUpper(name)+"="+given.Replace(cmp.Or(caller.With[name], input.Default)))
	}
	for _, variables := range []map[string]string{job.Env, caller.Env} {
		for name, value := range variables {
			env = append(env, name+"="+given.Replace(value))
		}
	}

	return job.Steps[1].Run + "\nexec node '" + filepath.Join(repo, action.Runs.Main) + "'", env
}

func readYAML(t *testing.T, file string, to any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(readRepo(t, file)), to); err != nil {
		t.Errorf("%s: %v", file, err)
	}
}
