package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	giteaPart       = "gitea-1.25.5"
	giteaRunnerPart = "gitea-runner-v1.0.9-0.20260731160927-34bfa1915022"

	giteaURL      = "http://127.0.0.1:3000"
	giteaUser     = "shop"
	giteaPassword = "not-a-secret"
	giteaDir      = scratchDir + "/gitea"
)

// giteaConfig makes the local server the source of all actions, instead of github.com.
const giteaConfig = `WORK_PATH = ` + giteaDir + `
RUN_USER = nobody
[server]
HTTP_ADDR = 127.0.0.1
ROOT_URL = ` + giteaURL + `
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 60000
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[repository]
ENABLE_PUSH_CREATE_USER = true
DEFAULT_PUSH_CREATE_PRIVATE = false
[actions]
DEFAULT_ACTIONS_URL = self
[cron.update_checker]
ENABLED = false
`

// runnerConfig runs jobs directly on the host, where the runner's daemon is the parent of every
// step. The runner loses a job that Gitea assigns after fetch_timeout, and the default of five
// seconds is too short while all platforms are starting. The parameters are the runner's directory
// and its label.
const runnerConfig = `runner:
  file: %s/runner.json
  capacity: 20
  fetch_timeout: 2m
  labels: ["%s:host"]
cache: {enabled: false}
`

// checkoutAction stands in for actions/checkout, which the sandbox cannot download.
const checkoutAction = `name: checkout
runs:
  using: composite
  steps:
    - shell: bash
      run: git clone -q "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" . && git checkout -q "$GITHUB_SHA"
`

// startGitea starts Gitea and one runner, and publishes the Action as shop/lockrun@v1.
func startGitea() {
	check(os.Setenv("PATH", fmt.Sprintf("%s:%s/%s/env/bin:%[2]s/%[4]s", os.Getenv("PATH"), cacheDir, giteaPart, giteaRunnerPart)))

	config := write(giteaDir+"/app.ini", giteaConfig)
	try("chown", "-R", "nobody", giteaDir).must()
	gitea := func(args ...string) []string { // Gitea refuses to run as root
		return append([]string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups",
			"env", "HOME=" + giteaDir, "USER=nobody", "gitea", "--config", config}, args...)
	}

	startDaemon(gitea("web")...)
	await("Gitea is ready", func() bool { return try("busybox", "wget", "-qO-", giteaURL+"/api/healthz").code == 0 })
	try(gitea("admin", "user", "create", "--username", giteaUser, "--password", giteaPassword, "--email", "shop@example.com",
		"--must-change-password=false")...).must()

	startRunner("ubuntu-latest", "root")

	action := scratchDir + "/lockrun"
	write(action+"/action.yml", read(repoDir+"/action.yml"))
	check(os.CopyFS(action+"/packaging/github-action", os.DirFS(repoDir+"/packaging/github-action")))
	push(action, "v1")

	push(filepath.Dir(write(scratchDir+"/checkout/action.yml", checkoutAction)), "v4")
}

// startRunner starts a runner for the jobs with this label, as user and in a session of its own.
func startRunner(label, user string) {
	var registration struct{ Token string }
	check(json.Unmarshal([]byte(giteaAPI("POST", "/user/actions/runners/registration-token", "")), &registration))

	dir := filepath.Join(scratchDir, "runner-"+label)
	config := write(dir+"/config.yaml", fmt.Sprintf(runnerConfig, dir, label))
	try("chown", "-R", user, dir).must()
	runner := func(args ...string) []string {
		return append([]string{"setsid", "-w", "setpriv", "--reuid=" + user, "env", "HOME=" + dir, "runner", "--config", config}, args...)
	}

	try(runner("register", "--no-interactive", "--instance", giteaURL, "--token", registration.Token)...).must()
	startDaemon(append([]string{"sh", "-c", `exec "$@" >` + dir + ".log 2>&1", "sh"}, runner("daemon")...)...)
}

// push commits the files in dir, and pushes them to a branch of the repository that has dir's name.
func push(dir, branch string) {
	const script = `cd "$1"
git init -q
git add .
git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m change
git push -q "$2" "HEAD:refs/heads/$3"`

	remote := strings.Replace(giteaURL, "//", "//"+giteaUser+":"+giteaPassword+"@", 1) + "/" + giteaUser + "/" + filepath.Base(dir)
	try("sh", "-ec", script, "sh", dir, remote, branch).must()
}

func giteaAPI(method, path, body string) string {
	request, err := http.NewRequest(method, giteaURL+"/api/v1"+path, strings.NewReader(body))
	check(err)
	request.SetBasicAuth(giteaUser, giteaPassword)
	request.Header.Set("Content-Type", "application/json")

	return bodyOf((&http.Client{Timeout: time.Minute}).Do(request))
}

// giteaForm signs in and submits an empty form in the web interface, for what the API does not offer.
func giteaForm(path string) {
	jar, err := cookiejar.New(nil)
	check(err)
	server, err := url.Parse(giteaURL)
	check(err)

	browser := &http.Client{Jar: jar, Timeout: time.Minute}
	bodyOf(browser.PostForm(giteaURL+"/user/login", url.Values{"user_name": {giteaUser}, "password": {giteaPassword}}))

	form := url.Values{}
	for _, cookie := range jar.Cookies(server) {
		if cookie.Name == "_csrf" {
			form.Set(cookie.Name, cookie.Value)
		}
	}
	bodyOf(browser.PostForm(giteaURL+path, form))
}

// bodyOf returns the body of a successful response, and otherwise fails the case.
func bodyOf(response *http.Response, err error) string {
	check(err)
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	check(err)
	if response.StatusCode >= http.StatusBadRequest {
		fail("%s returned %s: %s", response.Request.URL, response.Status, body)
	}
	return string(body)
}

// workflow is a Gitea repository of one trial, with a workflow from examples/ci.
type workflow struct {
	repo string // owner/name
}

// startWorkflow pushes an example to a new repository, which starts its first run. edits are pairs
// of old and new text in the example. The witnessed job is ./deploy.
func (t *trial) startWorkflow(name, file, store string, edits ...string) workflow {
	name = t.id + "-" + name
	w, dir := workflow{repo: giteaUser + "/" + name}, filepath.Join(scratchDir, name)

	giteaAPI("POST", "/user/repos", fmt.Sprintf(`{"name": %q, "default_branch": "main"}`, name))
	giteaAPI("PUT", "/repos/"+w.repo+"/actions/secrets/LOCKRUN_BACKEND", fmt.Sprintf(`{"data": %q}`, store))

	edits = append(edits, "uses: OWNER/", "uses: "+giteaUser+"/", "uses: actions/", "uses: "+giteaUser+"/")
	write(dir+"/.github/workflows/main.yml", example("ci/"+file, edits...))
	for program, text := range map[string]string{
		"newest.sh":  example("ci/newest.sh"),
		"deploy":     "#!/bin/bash\nPLACE=" + name + " exec -a report " + programsDir + "/platforms\n",
		"migrate":    "#!/bin/sh\n",
		"smoke-test": "#!/bin/sh\n",
	} {
		check(os.Chmod(write(filepath.Join(dir, program), text), 0o755))
	}
	push(dir, "main")

	t.logs = append(t.logs, w.log)
	return w
}

// workflowJob holds the fields of a workflow's job that the cases need.
type workflowJob struct {
	ID                 int
	Status, Conclusion string
}

// job returns the workflow's only job, or the zero value if Gitea has not created it yet.
func (w workflow) job() workflowJob {
	var list struct{ Jobs []workflowJob }
	check(json.Unmarshal([]byte(giteaAPI("GET", "/repos/"+w.repo+"/actions/jobs", "")), &list))
	if len(list.Jobs) == 0 {
		return workflowJob{}
	}
	return list.Jobs[0]
}

func (w workflow) log() string {
	return giteaAPI("GET", fmt.Sprintf("/repos/%s/actions/jobs/%d/logs", w.repo, w.job().ID), "")
}

func (w workflow) cancel() { giteaForm("/" + w.repo + "/actions/runs/1/cancel") }

func (w workflow) awaitConclusion(want string) {
	await("the workflow ends", func() bool { return w.job().Status == "completed" })
	if got := w.job().Conclusion; got != want {
		fail("the workflow ended with %q, want %q", got, want)
	}
}
