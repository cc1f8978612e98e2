package testscripts

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// buildService builds the program in docs/go.md with that page's commands, which must work offline.
func buildService(t *testing.T) string {
	page := &document{t: t, name: "docs/go.md"}

	dir := filepath.Join(t.TempDir(), "service")
	testutil.Check(t, os.Mkdir(dir, 0o755))
	testutil.Check(t, os.Symlink(repo, filepath.Join(dir, "../lockrun")))
	testutil.WriteFile(t, filepath.Join(dir, "main.go"), page.block("go"), 0o644)

	build := exec.Command("sh", "-ec", page.block("shell module"))
	build.Dir, build.Env = dir, append(os.Environ(), "GOPROXY=off", "GOSUMDB=off")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("the commands of docs/go.md: %v: %s", err, out)
	}
	return filepath.Join(dir, "service")
}

func TestGoServiceAndCommandShareAKey(t *testing.T) {
	t.Parallel()
	const key = "order-reconcile"

	cron := newHost(t, testserver.StartRedis(t, testserver.RedisConfig{}).URL(), "")
	service := cron.with()
	service.binary = buildService(t)

	job := cron.hold(key, 0)
	if output := service.lockrun(0).stdout(); !strings.HasPrefix(output, "skipped: ") {
		t.Errorf("while the command held the key, the service printed %q, want a skip", output)
	}
	job.release().wants(0)

	working := service.start()
	cron.await("the service starts working", func() bool { return strings.HasPrefix(working.stdout(), "working with token") })
	cron.lockrun(75, "--key", key, "--", "true")

	host, err := os.Hostname()
	testutil.Check(t, err)
	shown := regexp.MustCompile(`(?m)^\$ .*\n`).ReplaceAllString((&document{t: t, name: "docs/go.md"}).block("text transcript"), "")
	output := strings.Replace(working.stdout()+service.lockrun(0).stdout(), "held by "+host, "held by web-1", 1)
	if variableText.ReplaceAllString(output, " ") != variableText.ReplaceAllString(shown, " ") {
		t.Errorf("two services printed:\n%s\nbut docs/go.md shows:\n%s", output, shown)
	}

	cron.lockrun(0, "stop", key)
	working.wants(1)
	cron.lockrun(0, "--key", key, "--", "true")

	linked, err := buildinfo.ReadFile(service.binary)
	testutil.Check(t, err)
	for _, other := range []string{"sqlite", "pgx", "kafka", "aws", "urfave", "toml"} {
		for _, dep := range linked.Deps {
			if strings.Contains(dep.Path, other) {
				t.Errorf("a program for Redis links %s", dep.Path)
			}
		}
	}
}

// The Go blocks after the first one in docs/go.md must be excerpts from the examples of package
// lock, whose output go test verifies.
func TestGoPageQuotesTheExamples(t *testing.T) {
	examples := readRepo(t, "lock/example_test.go")

	for _, block := range fence.FindAllStringSubmatch(readRepo(t, "docs/go.md"), -1)[1:] {
		if kind, excerpt := block[1], block[2]; kind == "go" && !hasLinesInOrder(examples, excerpt) {
			t.Errorf("docs/go.md shows code that is not in lock/example_test.go:\n%s", excerpt)
		}
	}
}
