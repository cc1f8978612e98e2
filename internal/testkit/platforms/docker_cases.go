package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

var dockerCases = []testCase{
	{"the documented builds work without buildx", documentedBuilds},
	{"the recipe runs from a crontab", recipeUnderCron},
	{"with Debian's client, the recipe runs a tick once on two hosts", func(t *trial) { recipeOnTwoHosts(t, debianClient) }},
	{"with a new client, the recipe runs a tick once on two hosts", func(t *trial) { recipeOnTwoHosts(t, newClient) }},
	{"after docker stop, the standby takes over immediately", stoppedContainer},
	{"after a container is killed, the standby takes over when the lease expires", killedContainer},
	{"the job keeps its lock without the client, and stops when it loses the lock", killedRunClient},
	{"under docker exec, an interrupted client records no success", interruptedExecClient},
	{"under docker exec, the lease outlives a restart of the container", restartedUnderExec},
	{"under Compose, stop_grace_period lets lockrun release the lock", stoppedComposeRun},
	{"a mistake in the recipe's mounts or user is an error", mistakenRecipe},
	{"a forgotten store draws a warning", forgottenStore},
}

// documentedBuilds runs the commands of the installation and Kubernetes pages. Only the first build
// compiles lockrun, because the others reuse its layers.
func documentedBuilds(t *trial) {
	importGolang()

	clone := scratchDir + "/clone"
	try("sh", "-ec", `mkdir "$1"; tar -C "$0" --exclude=./.git --exclude=./dist --exclude=./lockrun -c . | tar -C "$1" -x`, repoDir, clone).must()
	inClone := func(c client, script string) string {
		return tryWithin(time.Hour, c.shell("cd "+clone+"; sudo() { \"$@\"; }\n"+script)...).must()
	}

	// The other cases mount /usr/local/bin/lockrun, so install elsewhere.
	install := edited(documented("docs/install.md", "(?s)```sh\n(docker build .*?)```"), "/usr/local/bin", "installed")
	kubernetes := documented("docs/kubernetes.md", "(?m)^(docker build .*)")
	jobImage := edited(documented("examples/kubernetes/Dockerfile", `(?s)(docker build .*? \.)\n`), "\n#", "\n", "registry.example/order-reconcile:plain", "app")

	for _, c := range []client{debianClient, newClient} {
		inClone(c, "rm -rf lockrun installed; mkdir installed\n"+install)
		wantText(inClone(c, "installed/lockrun -b '"+t.store()+"' --key k -- echo ran"), "ran")
		wantSilence(inClone(c, "docker ps -aq --filter ancestor=lockrun"))

		inClone(c, kubernetes+"\n"+jobImage)
		for _, image := range []string{"registry.example/platform/lockrun:1.0", "registry.example/order-reconcile:1.0"} {
			wantText(inClone(c, "docker run --rm "+image+" version"), try("lockrun", "version").must())
		}
	}
}

const (
	containersPage = "docs/containers.md"
	recipeKey      = "shop/report"
	recipeSchedule = "CRON_TZ=UTC 0 2 * * *"
)

// recipe returns the page's crontab entry for the trial's store. It names the container, and tells
// the job which trial it belongs to.
func (t *trial) recipe(container string) string {
	return edited(documented(containersPage, "(?s)```text jobs.cron\n(.*?)```"),
		"src=/etc/lockrun", "src="+t.configDir(), "docker run", fmt.Sprintf("docker run --name %s-%s -e PLACE=%[1]s", t.id, container))
}

// configDir returns a directory that replaces /etc/lockrun. As in the manual, only the account that
// owns the crontab can read the password file.
func (t *trial) configDir() string {
	dir := filepath.Join(scratchDir, t.id+"-etc")
	if _, err := os.Stat(dir); err == nil {
		return dir
	}

	try("redis-cli", "-e", "-h", nodeAddress, "acl", "setuser", t.id, "on", ">"+firstPassword, "~*", "&*", "+@all").must()
	password := write(dir+"/db.pass", firstPassword+"\n")
	check(os.Chmod(password, 0o600))
	check(os.Chown(password, 1000, 1000))

	const config = "backend_timeout = '1m'\n[backends.prod]\nurl = '%s'\npassword_file = '/etc/lockrun/db.pass'\n"
	write(dir+"/config.toml", fmt.Sprintf(config, edited(t.store(), "//", "//"+t.id+"@")))
	return dir
}

// recipeLine returns the recipe's command with a daily schedule whose tick is at the given time.
// The schedule's time zone differs from the container's.
func (t *trial) recipeLine(container string, tick time.Time) string {
	_, line, _ := strings.Cut(t.recipe(container), "\n0 2 * * * ")
	inTokyo := tick.UTC().Add(9 * time.Hour)

	return edited(strings.TrimSpace(line), recipeSchedule, inTokyo.Format("CRON_TZ=Asia/Tokyo 4 15 * * *"))
}

// startPair starts the recipe on host a, and then on host b as its standby. edits change both
// commands.
func (t *trial) startPair(c client, edits ...string) (j *job, a, b *background) {
	tick := time.Now().Truncate(time.Minute)

	a = t.startOn("a", c, edited(t.recipeLine("a", tick), edits...))
	j = t.nextJob()
	if !tickOf(j).Equal(tick) {
		fail("the job runs the tick %s instead of %s", j.RunID, tick)
	}

	b = t.startOn("b", c, edited(t.recipeLine("b", tick), edits...))
	await("host b waits", func() bool { return strings.Contains(t.lockrun("status", "--json", recipeKey).output, t.id+"-b") })

	return j, a, b
}

func wantSilence(output string) {
	if output != "" {
		fail("unexpected output:\n%s", output)
	}
}

// wantRestart checks that the next job is the second attempt of first's tick, and lets it succeed.
func (t *trial) wantRestart(first *job, limit time.Duration) {
	second := t.nextJobWithin(limit)
	if second.RunID != first.RunID || second.Attempt != "2" {
		fail("the standby runs %+v after %+v", second.greeting, first.greeting)
	}
	second.exit(0)
}

// recipeUnderCron converts the page's plain line first, as a reader who follows the converter's
// warning may already have done.
func recipeUnderCron(t *trial) {
	check(os.Symlink(t.configDir(), "/etc/lockrun"))
	header := "PATH=" + os.Getenv("PATH") + "\n" + documented("examples/jobs.cron", `(?m)^(# lockrun: defaults .*\n)`)
	apply := func(entry string) string {
		return try("/usr/local/bin/lockrun", "crontab", "--apply", write(scratchDir+"/jobs.cron", header+entry)).must()
	}

	apply("# lockrun: --key report\n* * * * * " + documented(containersPage, "replace `(docker run .*?)`") + "\n")
	entry := edited(t.recipe("a"), "0 2 * * * docker", "* * * * * docker", recipeSchedule, "CRON_TZ=UTC * * * * *", "--name "+t.id+"-a ", "")
	if output := apply(entry); strings.Contains(output, "warning") {
		fail("lockrun crontab --apply warns:\n%s", output)
	}
	wantText(try("crontab", "-l").must(), entry)

	startDaemon("cron", "-f")
	j := t.nextJob()
	wantText(try("lockrun", "retry", "-b", "prod", recipeKey).output, "nothing ran: no line") // a documented limit
	try("crontab", "-r").must()

	j.exit(0)
	await("the run is recorded", func() bool { return strings.Contains(t.history(recipeKey, "succeeded"), `"holder":"node"`) })
}

func recipeOnTwoHosts(t *trial, c client) {
	j, a, b := t.startPair(c)
	if drain := t.lockrun("pause", "--host", t.id+"-a", "--wait", "1s"); drain.code == 0 {
		fail("draining host a does not wait for its job:\n%s", drain.output)
	}

	j.exit(0)
	wantSilence(a.wait().must())
	if skipped := b.wait(); skipped.code != 76 || skipped.output != "" {
		fail("the standby exited %d:\n%s", skipped.code, skipped.output)
	}
	t.wantNoNewJob()

	// The page's replacement for lockrun retry.
	const missed = "2020-01-01T02:00:00Z"
	_, line, _ := strings.Cut(t.recipe("c"), "\n0 2 * * * ")
	retry := t.startOn("c", c, edited(line, " -- ", " "+edited(documented(containersPage, "`(--standby 0 .*?)`"), "TIME", missed)+" -- "))
	j = t.nextJob()
	j.exit(0)
	retry.wait().must()
	wantText(j.RunID, missed)
}

// stubbornJob leaves a process that ignores SIGTERM, so stopping it takes two grace periods, which
// is longer than Docker's default stop timeout.
const stubbornJob = `-- sh -c 'test $LOCKRUN_ATTEMPT = 2 || { trap "" TERM; sleep 1000 & trap - TERM; }; exec report'`

func stoppedContainer(t *trial) {
	j, _, b := t.startPair(debianClient, "-- report", stubbornJob)

	try("docker", "stop", t.id+"-a").must()
	j.awaitShutdown()

	t.wantRestart(j, 2*time.Minute) // the TTL is ten minutes
	b.wait().must()
	wantSilence(t.history(recipeKey, "crashed"))
}

func killedContainer(t *trial) {
	j, _, b := t.startPair(debianClient, "--ttl 10m", "--ttl 1m")

	try("docker", "kill", t.id+"-a").must()
	j.awaitEnd()

	t.wantRestart(j, waitLimit)
	b.wait().must()
	wantText(t.history(recipeKey, "crashed"), t.id+"-a")
}

// wantStillLocked checks that j is running and holds its lock, and that no run has ended.
func (t *trial) wantStillLocked(j *job) {
	if !j.isAlive() || t.isFree(recipeKey) {
		fail("the job or its lock ended with the client")
	}
	wantSilence(t.history(recipeKey, "succeeded,crashed"))
}

func killedRunClient(t *trial) {
	docker := t.startOn("a", newClient, edited(t.recipeLine("a", time.Now()), "--ttl 10m", "--ttl 1m"))
	j := t.nextJob()

	docker.signal(syscall.SIGKILL)
	docker.wait()
	t.wantStillLocked(j)

	t.lockrun("unlock", "--force", recipeKey).must()
	j.awaitEnd()
}

// recipeParts splits the recipe's command into Docker's options and lockrun's.
func (t *trial) recipeParts() (dockerRun, options string) {
	dockerRun, options, _ = strings.Cut(t.recipeLine("web", time.Now()), " --entrypoint /lockrun app ")
	return dockerRun, options
}

// startUnderExec starts the container ID-web with the recipe's mounts, and the job inside it. It
// uses the new client, which exits 0 on SIGTERM.
func (t *trial) startUnderExec() (docker *background, j *job) {
	dockerRun, options := t.recipeParts()
	t.startOn("web", newClient, dockerRun+" -d app sleep 10000").wait().must()

	dockerExec := edited(documented(containersPage, "`(docker exec -e .*?)`"), " web ", " "+t.id+"-web ")
	return t.startOn("a", newClient, dockerExec+" "+options), t.nextJob()
}

func restartedUnderExec(t *trial) {
	_, j := t.startUnderExec()

	try("docker", "restart", "-t", "1", t.id+"-web").must()
	j.awaitEnd()
	try("docker", "exec", t.id+"-web", "/lockrun", "status", "-b", "prod", "--holder", t.id+"-a", "--mine", recipeKey).must()
}

func interruptedExecClient(t *trial) {
	docker, j := t.startUnderExec()

	docker.signal(syscall.SIGTERM)
	docker.wait()
	t.wantStillLocked(j)

	j.exit(0)
	await("the run is recorded", func() bool { return strings.Contains(t.history(recipeKey, "succeeded"), t.id+"-a") })
}

const composeFile = `services:
  app:
    image: app
    network_mode: bridge
    environment: {PLACE: %s}
    volumes: ["/usr/local/bin/lockrun:/lockrun:ro", "%s:/etc/lockrun:ro"]
    stop_grace_period: 30s
`

func stoppedComposeRun(t *trial) {
	compose := "docker-compose -f " + write(filepath.Join(scratchDir, t.id, "compose.yaml"), fmt.Sprintf(composeFile, t.id, t.configDir()))
	_, options := t.recipeParts()

	docker := t.startOn("a", newClient, compose+" run --rm --name "+t.id+"-a --entrypoint /lockrun app "+edited(options, "-- report", stubbornJob))
	j := t.nextJob()

	try("docker", "stop", t.id+"-a").must()
	j.awaitShutdown()
	docker.wait()
	if !t.isFree(recipeKey) {
		fail("lockrun was killed before it released the lock")
	}
}

// mistakenRecipe checks that the job never runs without its lock.
func mistakenRecipe(t *trial) {
	for _, mistake := range []struct{ old, new, message string }{
		{"src=/usr/local/bin/lockrun", "src=/usr/bin/lockrun", "/usr/bin/lockrun"},
		{"dst=/etc/lockrun", "dst=/etc/elsewhere", "no config file defines any backend"},
		{"--rm", "--rm --user 65532", "/etc/lockrun/db.pass"},
	} {
		run := t.startOn("a", debianClient, edited(t.recipeLine("a", time.Now()), mistake.old, mistake.new)).wait()
		if run.code == 0 {
			fail("with %s, the recipe exits 0", mistake.new)
		}
		wantText(run.output, mistake.message)
	}
	t.wantNoNewJob()
}

func forgottenStore(t *trial) {
	const (
		run     = "docker run --rm -e LOCKRUN_BACKEND_TIMEOUT=1m -v /usr/local/bin/lockrun:/lockrun:ro "
		job     = " --key k -- sleep 0"
		warning = "lockrun: warning: no backend is set, so the lock is in a local SQLite file and covers only this container;"
	)
	volume := "-v " + t.id + "-store:/var/lib/lockrun "

	for _, step := range []struct {
		line  string
		warns bool
	}{
		{"app /lockrun" + job, true},
		{"--init app /lockrun" + job, true},
		{"app sh -c '/lockrun" + job + "; exit'", true},
		{volume + "app /lockrun" + job, true},
		{volume + "app /lockrun --key other -- sleep 0", false}, // the store has outlived a container
		{"app /lockrun --quiet" + job, false},
		{"app /lockrun -b '" + t.store() + "'" + job, false},
		{`app sh -c 'sh -c "/lockrun` + job + `; exit"; exit'`, false},
	} {
		output := try("sh", "-c", run+step.line).must()
		if (step.warns && !strings.HasPrefix(output, warning)) || (!step.warns && output != "") {
			fail("docker run %s printed %q", step.line, output)
		}
	}
}
