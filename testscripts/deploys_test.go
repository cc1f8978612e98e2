package testscripts

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestGitLabExample runs the script of examples/ci/gitlab-ci.yml.
func TestGitLabExample(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "bash", "git")

	newProject(exampleHost(t), gitlabJob).testDeployments()
}

// ciJob returns the script that a CI runner executes after the checkout, and its environment.
type ciJob func(h *host, rollback string) (script string, env []string)

func gitlabJob(h *host, rollback string) (script string, env []string) {
	return withoutDelay(gitlabScript(h.t)), []string{"CI_DEFAULT_BRANCH=main", "ROLLBACK=" + rollback}
}

func gitlabScript(t *testing.T) string {
	var file struct{ Deploy struct{ Script []string } }
	readYAML(t, "examples/ci/gitlab-ci.yml", &file)

	return strings.Join(file.Deploy.Script, "\n")
}

// withoutDelay removes the sleep before the deployment, which matters only to a job that is
// cancelled in the queue.
func withoutDelay(script string) string { return strings.Replace(script, "sleep 4 && ", "", 1) }

// project is a Git repository that is deployed by one of the pipelines in examples/ci.
type project struct {
	*host
	job ciJob
}

func newProject(h *host, job ciJob) project {
	h.bash(`git init -q -b main origin; cp "$1" origin`, filepath.Join(repo, "examples/ci/newest.sh")).wants(0)
	h.program("origin/deploy", `test ! -e ~/broken || exit 9; cp version ~/live`)

	return project{host: h, job: job}
}

func (p project) testDeployments() {
	first := p.push("first")
	p.deploys(p.pipeline(first, ""), "first")

	// A failed deployment can be retried.
	second := p.push("second")
	p.touch("broken")
	p.pipeline(second, "").wants(9)
	p.bash("rm broken").wants(0)
	p.deploys(p.pipeline(second, ""), "second")

	// An older commit is deployed only as a rollback, after which the newest commit can be deployed
	// again.
	p.refuses(p.pipeline(first, ""), "ROLLBACK="+first)
	p.deploys(p.pipeline(second, first), "first")
	p.deploys(p.pipeline(second, ""), "second")

	// A commit that is superseded while its pipeline waits is not deployed.
	holder := p.hold("deploy-production", 0)
	overtaken := p.pipeline(p.push("third"), "")
	p.await("the pipeline waits", func() bool { return strings.Contains(overtaken.stderr(), "waiting") })
	fourth := p.push("fourth")
	holder.release()
	p.refuses(overtaken, "has moved on")

	withoutSecret := project{host: p.at(""), job: p.job}
	p.refuses(withoutSecret.pipeline(fourth, ""), "is empty")
	p.deploys(p.pipeline(fourth, ""), "fourth")
}

// push commits a version, and returns the commit's hash.
func (p project) push(version string) string {
	const commit = `cd origin
printf %s "$1" >version
git add .
git -c user.name=test -c user.email=test@example.com commit -qm "$1"
git rev-parse HEAD`

	return strings.TrimSpace(p.bash(commit, version).wants(0).stdout())
}

// pipeline starts the job in a shallow clone of commit, as the GitHub and GitLab runners do.
func (p project) pipeline(commit, rollback string) *run {
	const checkout = `cd "$(mktemp -d ~/clone.XXXXXX)"
git init -q -b main
git remote add origin "file://$HOME/origin"
git fetch -q --depth 1 origin "$1"
git checkout -q FETCH_HEAD
`
	script, env := p.job(p.host, rollback)

	return p.with("CI=true").with(env...).bash(checkout+script, commit)
}

func (p project) deploys(pipeline *run, version string) {
	p.t.Helper()

	pipeline.wants(0)
	if live := p.read(p.file("live")); live != version {
		p.t.Fatalf("%q is live, want %q", live, version)
	}
	p.touch("live") // truncate, so that refuses detects any deployment
}

func (p project) refuses(pipeline *run, why string) {
	p.t.Helper()

	output := pipeline.wants(1).stderr()
	if live := p.read(p.file("live")); live != "" || !strings.Contains(output, why) {
		p.t.Fatalf("the pipeline deployed %q and printed %q, want no deployment and the message %q", live, output, why)
	}
}

// bash starts a Bash script with errexit and pipefail set.
func (h *host) bash(script string, args ...string) *run {
	shell := *h
	shell.binary = "bash"

	return shell.start(append([]string{"-eo", "pipefail", "-c", script, "bash"}, args...)...)
}
