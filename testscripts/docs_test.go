package testscripts

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// document runs the code blocks of one Markdown page from top to bottom, in the environment of a
// new user.
type document struct {
	t            *testing.T
	name         string
	dir          string
	env          []string
	replacements []string                // pairs of old and new text
	sql          func(statements string) // nil skips SQL blocks
	setups       map[string]func()       // run before a block marked after=NAME

	normalizer *strings.Replacer // maps test-specific output to the transcript's text; may be nil

	terminals map[string]*terminal
}

// documents has a function for each page that needs additional setup or checks.
var documents = map[string]func(*document){
	"README.md":                   (*document).readme,
	"docs/tutorial.md":            (*document).tutorial,
	"docs/choosing.md":            (*document).choosing,
	"docs/troubleshooting.md":     (*document).troubleshooting,
	"docs/time-zones.md":          (*document).timeZones,
	"docs/options.md":             (*document).options,
	"docs/scripts.md":             (*document).scripts,
	"docs/ci.md":                  (*document).ci,
	"docs/cron.md":                (*document).cron,
	"docs/crontab.md":             (*document).crontabCommand,
	"docs/large-fleets.md":        (*document).largeFleets,
	"docs/reference.md":           (*document).reference,
	"docs/several-stores.md":      (*document).severalStores,
	"docs/comparison.md":          (*document).comparison,
	"docs/several-keys.md":        (*document).severalKeys,
	"docs/waiting.md":             (*document).waiting,
	"docs/failures.md":            (*document).failures,
	"docs/catch-up.md":            (*document).catchUp,
	"docs/monitoring.md":          (*document).monitoring,
	"docs/operating.md":           (*document).operating,
	"docs/output.md":              (*document).output,
	"docs/stores.md":              (*document).stores,
	"docs/backends/dynamo.md":     (*document).dynamo,
	"docs/backends/etcd.md":       (*document).etcd,
	"docs/backends/firestore.md":  (*document).firestore,
	"docs/backends/kafka.md":      (*document).kafka,
	"docs/backends/kubernetes.md": (*document).kubernetes,
	"docs/backends/mysql.md":      (*document).mysql,
	"docs/backends/nats.md":       (*document).nats,
	"docs/backends/objects.md":    (*document).objects,
	"docs/backends/redis.md":      (*document).redis,
	"docs/backends/sqlite.md":     (*document).sqlite,
	"docs/backends/zookeeper.md":  (*document).zookeeper,
}

// TestReadmeAndDocs runs every command that README.md, CONTRIBUTING.md and docs/ show.
func TestReadmeAndDocs(t *testing.T) {
	t.Parallel()
	need(t, "bash")
	names := []string{"README.md", "CONTRIBUTING.md"}
	for _, pattern := range []string{"docs/*.md", "docs/*/*.md"} {
		found, err := filepath.Glob(filepath.Join(repo, pattern))
		testutil.Check(t, err)
		for _, path := range found {
			names = append(names, strings.TrimPrefix(path, repo+"/"))
		}
	}
	for _, name := range names {
		t.Run(filepath.Base(name), func(t *testing.T) {
			if name == "docs/monitoring.md" { // starts Prometheus
				tier.Only(t, tier.Tools)
			} else {
				tier.Only(t, tier.Base)
			}
			t.Parallel()

			dir := t.TempDir()
			t.Cleanup(func() { killAllIn(dir) })
			d := &document{t: t, name: name, dir: dir, env: readmeEnv(t, dir)}
			if run := documents[name]; run != nil {
				run(d)
			} else {
				d.run()
			}
		})
	}
}

var (
	fence           = regexp.MustCompile("(?ms)^```([^\n]*)\n(.*?)^```$")
	runnableCommand = regexp.MustCompile(`(?m)^ *(lockrun|make|go) .*`)

	callsMake = regexp.MustCompile(`(?m)(^|sudo )make\b`)
)

// run runs all code blocks. It fails the test if the page has a lockrun, make or go command in a
// block that would not be run.
func (d *document) run() {
	d.t.Helper()
	text := readRepo(d.t, d.name)
	for i := 0; i < len(d.replacements); i += 2 {
		if !strings.Contains(text, d.replacements[i]) {
			d.t.Errorf("%s does not contain %q", d.name, d.replacements[i])
		}
	}
	text = strings.NewReplacer(d.replacements...).Replace(text)
	for _, block := range fence.FindAllStringSubmatch(text, -1) {
		kind, setupName, staged := strings.Cut(block[1], " after=")
		if staged {
			d.setups[setupName]()
		}

		switch block := block[2]; {
		case kind == "shell", kind == "text command":
			d.shell(block)
		case strings.HasPrefix(kind, "shell exits="):
			d.exits(block, strings.Split(strings.TrimPrefix(kind, "shell exits="), ","))
		case strings.HasPrefix(kind, "console "):
			d.terminal(strings.TrimPrefix(kind, "console ")).follow(block)
		case kind == "console":
			d.console(block)
		case kind == "crontab":
			d.crontab(block)
		case kind == "cron":
			d.source(block)
		case kind == "diff":
			d.edit(block)
		case kind == "toml":
			d.config(block)
		case kind == "sql" && d.sql != nil:
			d.sql(block)
		case strings.HasPrefix(kind, "shell "): // run by the document's own function
		case runnableCommand.MatchString(block):
			d.t.Errorf("%s: no test runs this block; begin it with ```shell:\n%s", d.name, block)
		}
	}
	for _, line := range regexp.MustCompile(`(?m)^    (lockrun|make|go) .*`).FindAllString(fence.ReplaceAllString(text, ""), -1) {
		d.t.Errorf("%s: no test runs this command; put it between ```shell and ```: %s", d.name, line)
	}
}

// shell runs block with Bash and returns its combined output.
func (d *document) shell(block string) string {
	d.t.Helper()
	if callsMake.MatchString(block) {
		need(d.t, "make")
	}

	cmd := exec.Command("bash", "-euo", "pipefail", "-c", block)
	cmd.Dir, cmd.Env = filepath.Join(d.dir, "work"), d.env
	if strings.HasPrefix(block, "go ") || strings.HasPrefix(block, "make") {
		cmd.Dir = repo
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.t.Errorf("%s: %v from:\n%s\noutput:\n%s", d.name, err, block, out)
	}
	d.t.Logf("%s\n%s", block, out)
	return string(out)
}

// exits runs each line of block, and checks its exit code against the corresponding element of
// codes.
func (d *document) exits(block string, codes []string) {
	d.t.Helper()
	lines := strings.Split(strings.TrimSpace(block), "\n")
	if len(lines) != len(codes) {
		d.t.Fatalf("%s: %d exit codes for:\n%s", d.name, len(codes), block)
	}

	for i, line := range lines {
		d.shell("set +e\n" + line + "\ncode=$?; echo exit code $code; test $code = " + codes[i])
	}
}

// variableText matches the parts of a transcript that change between runs, such as timestamps,
// durations and tokens.
var variableText = regexp.MustCompile(`\d{4}-\d\d-\d\dT[0-9:]+Z|\d\d-\d\d [0-9:]{8}|\d{4}-\d\d-\d\d \d\d:\d\d(?m:$| )|\b[0-9.]+(ms|s|m)\b|\b\d{16}\b|crontab-\d{4}\S+|\(PID \d+\)| +`)

// console runs a transcript's commands, the lines that start with "$ ", in a pseudo-terminal and
// compares their output with the remaining lines.
func (d *document) console(block string) {
	need(d.t, "script")
	var commands, want strings.Builder
	for line := range strings.Lines(block) {
		command, found := strings.CutPrefix(line, "$ ")
		if !found {
			want.WriteString(line)
			continue
		}
		commands.WriteString(command)
		if strings.HasSuffix(command, "&\n") {
			commands.WriteString("timeout 60 sh -c 'until test -e started; do sleep 0.02; done; rm started'\n")
		}
	}
	file := filepath.Join(d.dir, "commands")
	testutil.WriteFile(d.t, file, commands.String(), 0o644)
	cmd := exec.Command("script", "-qec", "bash "+file, os.DevNull)
	cmd.Dir = filepath.Join(d.dir, "work")
	cmd.Env = append(d.env, "LOCKRUN_HOLDER=web-1", "NO_COLOR=1")
	out, err := cmd.Output()
	got := strings.ReplaceAll(string(out), "\r", "")
	if d.normalizer != nil {
		got = d.normalizer.Replace(got)
	}
	if err != nil || !matchesTranscript(got, want.String()) {
		d.t.Errorf("%s: %v; the terminal shows:\n%s", d.name, err, got)
	}
}

// matchesTranscript reports whether got is the output that want shows. In want, the line "..."
// stands for one or more lines.
// lockrun queues its messages, so the job's output may overtake them.
func matchesTranscript(got, want string) bool {
	return matchesLines(got, want) || matchesLines(messagesLast(got), messagesLast(want))
}

func isMessage(line string) bool { return strings.HasPrefix(line, "lockrun: ") }

// messagesLast moves lockrun's messages to the end of text.
func messagesLast(text string) string {
	var output, messages string
	for line := range strings.Lines(text) {
		if isMessage(line) {
			messages += line
		} else {
			output += line
		}
	}
	return output + messages
}

func matchesLines(got, want string) bool {
	pattern := regexp.QuoteMeta(variableText.ReplaceAllString(want, " "))
	pattern = strings.ReplaceAll(pattern, "\n"+regexp.QuoteMeta("...")+"\n", "\n(.*\n)+")
	return regexp.MustCompile("^" + pattern + "$").MatchString(variableText.ReplaceAllString(got, " "))
}

// crontab checks that "lockrun crontab --check" accepts block without warnings, and then runs the
// command of each line immediately.
func (d *document) crontab(block string) {
	if output := d.shell("lockrun crontab --check <<'END'\n" + block + "END"); output != "" {
		d.t.Errorf("%s: crontab --check on %s printed %s", d.name, block, output)
	}

	for line := range strings.Lines(block) {
		if out := d.shell(strings.SplitN(line, " ", 6)[5]); out != "the job ran\n" {
			d.t.Errorf("%s: cron would mail %q", d.name, out)
		}
	}
}

// config installs block as the user's configuration file.
func (d *document) config(block string) {
	dir := filepath.Join(d.dir, "home", ".config", "lockrun")
	testutil.Check(d.t, os.MkdirAll(dir, 0o755))
	testutil.WriteFile(d.t, filepath.Join(dir, "config.toml"), block, 0o600)
	d.shell("lockrun status -b sqlite://" + filepath.Join(d.dir, "lockrun.db"))
	if strings.Contains(block, "backend = ") {
		d.env = append(d.env, "LOCKRUN_BACKEND=")
	}
}

// readmeEnv returns the environment of a new user, with shims so that make only prints its
// commands, go does not compile, and crontab does not touch the real crontab.
func readmeEnv(t *testing.T, dir string) []string {
	shims := filepath.Join(dir, "shims")
	for _, d := range []string{shims, filepath.Join(dir, "work"), filepath.Join(dir, "home")} {
		testutil.Check(t, os.Mkdir(d, 0o755))
	}
	for file, text := range map[string]string{
		"shims/make": "PATH=${PATH#*:}\nexec make -n \"$@\"", "shims/sudo": "exec \"$@\"",
		"shims/go":      "test \"$*\" = build && exit\ntest \"$1 $2\" = 'run .' && shift 2 && exec lockrun \"$@\"",
		"shims/apt":     `test "$1" = install`, // scripts/package-test installs the packages
		"shims/crontab": crontabProgram,
		"work/job":      "echo the job ran", "work/backup.sh": "touch started; exec sleep 600",
	} {
		testutil.WriteFile(t, filepath.Join(dir, file), "#!/bin/sh\n"+text+"\n", 0o755)
	}
	return append(os.Environ(), "PATH="+shims+":"+binDir+":"+sandbox.Path(), "HOME="+filepath.Join(dir, "home"),
		"CI=", "GITHUB_ACTIONS=", "LOCKRUN_BACKEND=sqlite://"+filepath.Join(dir, "lockrun.db"),
		"LOCKRUN_BACKEND_TIMEOUT=30s") // newly started servers are slow
}

// runReplacing runs the document after replacing text in it. Its arguments are pairs of old and new
// text.
func (d *document) runReplacing(replacements ...string) {
	d.t.Helper()
	d.replacements = append(d.replacements, replacements...)
	d.run()
}

// password writes the examples' password to a file, and returns the file's path.
func (d *document) password() string {
	file := filepath.Join(d.dir, "password")
	testutil.WriteFile(d.t, file, "a secret\n", 0o600)
	return file
}

// startStore starts a store with the default configuration, and adds the variables that it needs to
// the document's environment.
func (d *document) startStore(kind string) testserver.Store {
	s := testserver.StartStore(d.t, kind, "lockrun")
	d.env = append(d.env, s.Env...)
	return s
}

// tutorial makes the job run until it is killed, except in its second attempt, which must finish.
func (d *document) tutorial() {
	need(d.t, "redis-server", "redis-cli")
	d.runReplacing("6399", strconv.Itoa(testserver.FreePort(d.t)), "sleep 60", "test $LOCKRUN_ATTEMPT = 2 || sleep 600")
}

func (d *document) failures() {
	d.withProd()
	d.setups = map[string]func(){"crash": func() {
		d.shell(`lockrun acquire -b prod --key report --run-id 2026-12 --holder web-2 --ttl 1s
			while lockrun status -b prod report; do sleep 0.1; done`)
	}}
	d.run()
}

func (d *document) sqlite() { d.runReplacing("/srv/jobs/", d.dir+"/") }

func (d *document) redis() {
	d.runReplacing("redis://redis.example:6379", d.startStore("redis").URL)
}

func (d *document) severalStores() {
	server := testserver.StartRedis(d.t, testserver.RedisConfig{Password: "a secret"})
	d.runReplacing("redis://redis.example:6379", "redis://"+server.Addr(), "/etc/lockrun/redis.pass", d.password(), "/var/lib/lockrun", d.dir)
}

func (d *document) mysql() {
	m := testserver.StartMariaDB(d.t, testserver.MariaDBConfig{})
	d.sql = func(statements string) {
		for statement := range strings.SplitSeq(strings.TrimSpace(statements), "\n") {
			m.Exec(statement)
		}
	}
	d.runReplacing("db.example:3306", m.Addr(), "/etc/lockrun/db.pass", d.password())
}

// stores configures PostgreSQL with only the page's pg_hba.conf line, so that the page's role must
// authenticate with its password.
func (d *document) stores() {
	access := strings.Replace(d.block("text pg_hba.conf"), "10.0.0.0", "127.0.0.0", 1) + "host all all all reject"
	p := testserver.StartPostgres(d.t, testserver.PostgresConfig{Access: access})

	d.sql = func(statements string) {
		for statement := range strings.Lines(statements) {
			p.Exec(statement)
		}
	}
	d.runReplacing("db.example:5432", p.Addr(), "/etc/lockrun", filepath.Join(d.dir, "etc"), "-o shop ", "")
}

func (d *document) etcd() {
	d.runReplacing("etcd://e1:2379,e2:2379,e3:2379/", "etcd://"+d.startStore("etcd").Server.Addr()+"/")
}

func (d *document) kubernetes() {
	d.startStore("kubernetes")
	d.runReplacing("examples/kubernetes/", filepath.Join(repo, "examples/kubernetes")+"/")
}

func (d *document) nats() {
	d.runReplacing("nats://n1:4222,n2:4222,n3:4222/", "nats://"+d.startStore("nats").Server.Addr()+"/")
}

func (d *document) zookeeper() {
	d.runReplacing("zookeeper://zk1:2181,zk2:2181,zk3:2181/lockrun", d.startStore("zookeeper").URL)
}

func (d *document) kafka() {
	d.runReplacing("kafka://kafka1:9092,kafka2:9092,kafka3:9092/lockrun", d.startStore("kafka").URL)
}

func (d *document) firestore() {
	emulator := d.startStore("firestore").Server
	d.env = append(d.env, "FIRESTORE_EMULATOR_HOST="+emulator.Addr())
	d.run()
}

func (d *document) objects() { d.aws("s3", "eu-west-1") }
func (d *document) dynamo()  { d.aws("dynamodb", "eu-west-1") }

func (d *document) aws(scheme, region string) {
	server := d.startStore(scheme).Server
	d.runReplacing("?region="+region, "?region="+region+"&endpoint=http://"+server.Addr())
}

const failingBackup = "echo disk full >&2; exit 3"

// catchUp moves the job's latest tick to six hours ago, and records a success four days before that
// tick.
func (d *document) catchUp() {
	d.withProd()
	d.program("report", "echo the report for $LOCKRUN_RUN_ID")
	d.env = append(d.env, "TZ=UTC")

	latest := time.Now().UTC().Truncate(time.Hour).Add(-6 * time.Hour)
	expr := fmt.Sprintf("0 %d * * *", latest.Hour())
	testutil.Check(d.t, ranAt(filepath.Join(d.dir, "prod.db"), "report", expr, latest.AddDate(0, 0, -4)))

	d.runReplacing("0 1 * * *", expr, "2026-12-22T01:00:00Z", latest.AddDate(0, 0, -2).Format(time.RFC3339))
}

// monitoring also waits for Prometheus to alert on a failed run.
func (d *document) monitoring() {
	d.withProd()
	d.program("backup", failingBackup)

	mail, sendmail := filepath.Join(d.dir, "mail"), filepath.Join(d.dir, "sendmail")
	testutil.WriteFile(d.t, sendmail, "#!/bin/sh\ncat >"+mail+"\n", 0o755)
	d.env = append(d.env, "SENDMAIL="+sendmail)

	var posts atomic.Int32
	chat := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posts.Add(1) }))
	defer chat.Close()

	need(d.t, "curl")
	webhook := filepath.Join(d.dir, "slack.url")
	testutil.WriteFile(d.t, webhook, chat.URL+"\n", 0o600)

	d.runReplacing("/usr/share/doc/lockrun/examples", filepath.Join(repo, "examples"),
		"redis://redis.example:6379", "sqlite://"+filepath.Join(d.dir, "prod.db"), "/etc/lockrun/slack.url", webhook)
	if posts.Load() != 4 {
		d.t.Errorf("the webhook received %d messages, want 4: the test alert, its recovery and two failed runs", posts.Load())
	}
	if text, err := os.ReadFile(mail); err != nil || !strings.Contains(string(text), "\nSubject: lockrun: nightly failed on ") {
		d.t.Errorf("the mail is %q, %v", text, err)
	}

	testserver.Need(d.t, "prometheus")
	h := exampleHost(d.t).with(d.env...).with("LOCKRUN_VERBOSE=true", "LOCKRUN_LISTEN=127.0.0.1:0")
	h.binary = "bash"
	address := h.start("-euc", "exec "+d.block("shell serve")).address()
	config := strings.NewReplacer(append(d.replacements, "127.0.0.1:9170", address)...).Replace(d.block("yaml"))
	p := testserver.StartPrometheus(d.t, testserver.PrometheusConfig{Text: config})
	h.awaitResult(p, `ALERTS{alertname="LockrunFailed",key="nightly"}`)
}

// block returns the text of the first code block whose info string is kind.
func (d *document) block(kind string) string {
	d.t.Helper()
	return blocksOf(d.t, d.name, kind)[0]
}
