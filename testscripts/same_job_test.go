//go:build linux

package testscripts

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These tests run a job with and without lockrun, and compare the effects. The only differences
// allowed are those listed under "What a job can notice" in docs/options.md.

var wholeCross = flag.Bool("cross", false, "make TestSameJob run every job with every output destination and option, which takes minutes")

// aspect is an observable effect of a job.
type aspect string

const (
	ofExit   aspect = "the exit"
	ofStdout aspect = "stdout"
	ofStderr aspect = "stderr"
	ofInput  aspect = "the input that is left"
	ofFiles  aspect = "the files"
	ofLater  aspect = "what lives on" // files written after the exit
)

// effects is everything observed about one run of a job.
type effects map[aspect]string

// wrapping is a set of lockrun options to run a job with.
type wrapping struct {
	name    string
	options string // SERVER stands for a URL that accepts any request
}

func (w wrapping) keepsOutput() bool {
	return strings.Contains(w.options, "--keep-output") || strings.Contains(w.options, "--live-output")
}

// readmeRecipe has the options that the README's recipe gives a crontab line, except for the store
// and the key.
var readmeRecipe = wrapping{"the recipe", "--schedule @hourly " + recipeDefaults[strings.Index(recipeDefaults, "--ttl"):]}

var wrappings = []wrapping{
	readmeRecipe,
	{"no option", ""},
	{"--keep-output", "--keep-output 1KB"},
	{"--live-output", "--live-output"},
	{"--hook", "--hook started=wc>../started --hook succeeded=wc>../ended --hook problem=wc>../ended"},
	{"--ping", "--ping SERVER"},
	{"--trace", "--trace SERVER"},
	{"metrics", "--metrics-file ../run.prom --pushgateway SERVER"},
	{"--result-file", "--result-file ../result.json"},
}

func TestSameJob(t *testing.T) {
	need(t, "bash", "perl")

	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(server.Close)

	t.Run("the caller", compareCallers)
	t.Run("cancelled", compareCancellations)

	for n, j := range realJobs {
		t.Run(j.name, func(t *testing.T) {
			t.Parallel()
			need(t, j.needs...)

			for p, ways := range j.trials(n) {
				t.Run(p.name, func(t *testing.T) {
					plain := j.run(t, p, nil)

					for _, w := range ways {
						line := "lockrun --key job " + strings.ReplaceAll(w.options, "SERVER", server.URL) + " --"
						j.compare(t, p, w, plain, j.run(t, p, strings.Fields(line)))
					}
				})
			}
		})
	}
}

// trials returns the destinations and wrappings to test the nth job with. Without -cross, it
// returns readmeRecipe for the usual destinations, or for all if j.everywhere is set. One
// destination gets both readmeRecipe and a second wrapping; that destination and wrapping rotate
// with n.
func (j realJob) trials(n int) map[*destination][]wrapping {
	where := destinations
	if j.only != nil {
		where = []*destination{j.only}
	}

	trials := map[*destination][]wrapping{}
	for i, p := range where {
		itsTurn := i == n%len(where)

		switch {
		case *wholeCross:
			trials[p] = wrappings
		case itsTurn:
			trials[p] = []wrapping{readmeRecipe, wrappings[1+n%(len(wrappings)-1)]}
		case p.usual || j.everywhere:
			trials[p] = []wrapping{readmeRecipe}
		}
	}
	return trials
}

// message matches a line that lockrun itself prints.
var message = regexp.MustCompile(`lockrun: .*\n`)

// compare reports each difference that the manual does not list, and a listed difference that did
// not occur.
func (j realJob) compare(t *testing.T, p *destination, w wrapping, plain, wrapped effects) {
	t.Helper()

	// Two rows apply to every job: lockrun prints messages on a terminal, and death by a signal
	// becomes an exit code.
	if p == onTerminal && j.differs.row != rowMessages {
		wrapped[ofStdout] = message.ReplaceAllString(wrapped[ofStdout], "")
	}
	if plain[ofExit] == wrapped[ofExit]+bySignal && j.differs.row != rowSignals {
		wrapped[ofExit] += bySignal
	}

	allowed := j.differs.row != "" && (j.differs.when == nil || j.differs.when(p, w))
	shown := false

	for _, a := range slices.Sorted(maps.Keys(plain)) {
		switch {
		case plain[a] == wrapped[a]:
		case allowed && slices.Contains(j.differs.in, a):
			shown = true
		default:
			t.Errorf("with %s, %s: %s, but without lockrun: %s", w.name, a, brief(wrapped[a]), brief(plain[a]))
		}
	}

	if allowed && !shown {
		t.Errorf("with %s, nothing differs, although the manual has the row %q", w.name, j.differs.row)
	}
}

func brief(text string) string {
	if len(text) < 2000 {
		return fmt.Sprintf("%q", text)
	}
	return fmt.Sprintf("%d bytes that end in %q", len(text), text[len(text)-200:])
}

// Each row of the manual's table must be demonstrated by a job, and each difference that a job
// declares must have a row.
func TestSameJobDifferencesMatchManual(t *testing.T) {
	_, section, _ := strings.Cut(readRepo(t, "docs/options.md"), "\n## What a job can notice\n")
	section, _, _ = strings.Cut(section, "\n## ")

	var listed, shown []string
	for _, row := range regexp.MustCompile(`(?m)^\| \*\*(.+?)\*\* \|`).FindAllStringSubmatch(section, -1) {
		listed = append(listed, row[1])
	}
	for _, j := range realJobs {
		if j.differs.row != "" && !slices.Contains(shown, j.differs.row) {
			shown = append(shown, j.differs.row)
		}
	}

	slices.Sort(listed)
	slices.Sort(shown)
	if rows := strings.Count(section, "\n| ") - 1; !slices.Equal(listed, shown) || rows != len(listed) {
		t.Errorf("the %d rows of the manual are %q, but the jobs show %q", rows, listed, shown)
	}
}

// prelude defines the shell function later, which blocks until lockrun (or the job, if it runs
// without lockrun) has exited.
const prelude = "later() { read -r _ <&3 || :; }\n"

// run runs the job with wrapper as a command prefix, and returns when all its processes have
// exited.
func (j realJob) run(t *testing.T, p *destination, wrapper []string) effects {
	t.Helper()

	dir := t.TempDir()
	work := filepath.Join(dir, "work")
	testutil.Check(t, os.MkdirAll(filepath.Join(work, "later"), 0o755))
	defer killAllIn(dir)

	argv := j.argv
	if argv == nil {
		argv = []string{cmp.Or(j.shell, "sh"), "-c", prelude + j.script}
	}
	argv = slices.Concat([]string{callerName, "sh", "-c", j.callerSetup + "\n" + `exec "$@"`, "sh"}, wrapper, argv)

	in, out := j.input(t, dir), p.open(t, dir)
	defer in.Close()

	caller := &exec.Cmd{Path: "/proc/self/exe", Args: argv, Dir: work, Stdin: in, Stdout: out.stdout, Stderr: out.stderr}
	caller.Env = []string{"PATH=" + binDir + ":" + sandbox.Path(), "HOME=/nonexistent", "GOCOVERDIR=" + os.Getenv("GOCOVERDIR"),
		"LOCKRUN_BACKEND=sqlite://" + dir + "/lockrun.db"}
	caller.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: p == onTerminal, Ctty: 1}

	started, err := startProc(caller)
	testutil.Check(t, err)
	out.stdout.Close()
	out.stderr.Close()

	if !eventually(waitLimit, started.exited) {
		t.Fatalf("%q is still running after %v:\n%s", wrapper, waitLimit, started.processes())
	}

	exit, err := os.ReadFile(filepath.Join(dir, "exit"))
	testutil.Check(t, err)
	unread, err := io.ReadAll(in)
	testutil.Check(t, err)

	got := effects{ofExit: string(exit), ofInput: string(unread), ofFiles: filesIn(t, work), ofLater: filesIn(t, work+"/later")}
	got[ofStdout], got[ofStderr] = out.printed()
	return got
}

// input returns the job's stdin. The default is an empty pipe, as under cron.
func (j realJob) input(t *testing.T, dir string) *os.File {
	if j.rowsFile != "" {
		testutil.WriteFile(t, dir+"/rows", j.rowsFile, 0o644)
		return openFile(t, dir+"/rows", os.O_RDONLY)
	}

	r, w := newPipe(t)
	defer w.Close()

	_, err := w.WriteString(j.rowsPipe)
	testutil.Check(t, err)
	return r
}

// filesIn describes the name, mode, owner and contents of each regular file in dir.
func filesIn(t *testing.T, dir string) string {
	entries, err := os.ReadDir(dir)
	testutil.Check(t, err)

	var all strings.Builder
	for _, entry := range entries {
		if !entry.Type().IsRegular() {
			continue
		}

		info, err := entry.Info()
		testutil.Check(t, err)
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		testutil.Check(t, err)

		if len(text) > 1000 {
			text = fmt.Appendf(nil, "%x", sha256.Sum256(text))
		}
		fmt.Fprintf(&all, "%s %v %d: %s; ", entry.Name(), info.Mode(), info.Sys().(*syscall.Stat_t).Uid, text)
	}
	return all.String()
}

// callerName is the argv[0] that makes the test binary stand in for cron or an interactive shell.
const callerName = "caller"

// bySignal is appended to the exit code of a program that a signal killed.
const bySignal = ", by a signal"

// callJob runs a program and writes its exit status to the file ../exit. It then closes the write
// end of the pipe on the program's file descriptor 3, and returns when all descendants have exited.
func callJob(argv []string) {
	must := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	must(becomeSubreaper())

	later, running, err := os.Pipe()
	must(err)

	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = os.Stdin, os.Stdout, os.Stderr, []*os.File{later}
	must(cmd.Start())

	os.Stdout.Close()
	os.Stderr.Close()

	_ = cmd.Wait()
	status := cmd.ProcessState.Sys().(syscall.WaitStatus)

	exit := fmt.Sprint(shellCode(status))
	if status.Signaled() {
		exit += bySignal
	}
	must(os.WriteFile("../exit", []byte(exit), 0o644))
	running.Close()

	for err != syscall.ECHILD {
		_, err = syscall.Wait4(-1, nil, 0, nil)
	}
}
