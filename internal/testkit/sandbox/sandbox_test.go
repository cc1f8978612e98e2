package sandbox_test

import (
	"flag"
	"log"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if err := tier.Restrict(); err != nil {
		log.Fatal(err)
	}

	os.Setenv("LOCKRUN_PING", "http://127.0.0.1:9/of-the-user")
	os.Exit(sandbox.Run(m.Run))
}

func TestJobsFindOnlyTheListedPrograms(t *testing.T) {
	job := exec.Command("sh", "-c", `for name in sleep crontab go; do command -v $name; done; printenv LOCKRUN_PING`)
	job.Env = append(os.Environ(), "PATH="+sandbox.Path())

	if found, _ := job.Output(); string(found) != sandbox.Path()+"/sleep\n" {
		t.Errorf("the job printed %q, want only the sandbox's sleep", found)
	}
}

func needCanary(t *testing.T) {
	t.Helper()
	tier.Only(t, tier.Tools)
	testserver.Need(t, "bash", "unshare")
	if os.Getuid() != 0 || exec.Command("unshare", "--mount", "true").Run() != nil {
		testserver.Missing(t, "the privilege to mount is missing")
	}
}

// go build runs git status, which by default rewrites an index with outdated timestamps.
func TestCanaryAllowsACloneInTheHomeDirectory(t *testing.T) {
	needCanary(t)
	testserver.Need(t, "git")

	canary := exec.Command("sh", "-ec", `(cd; git init -q; touch file; git add file; touch -t 202001010000 file)
		../../../scripts/canary git -C ~ status`)
	canary.Env = append(os.Environ(), "HOME="+t.TempDir(), "GOTOOLCHAIN=local")

	if output, err := canary.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, output)
	}
}

// Each command would be harmless even if the canary failed to isolate it.
func TestCanaryDetectsSandboxEscapes(t *testing.T) {
	needCanary(t)

	for command, want := range map[string]string{
		"true":                      "",
		"logs now; true":            "a test has started logs now",
		"mkdir ~/.kube":             "/.kube",
		"rm ~/.config/lockrun/*":    "/.config/lockrun/config.toml",
		"cat /etc/lockrun/*; false": "a test has read the config file of the host",
	} {
		canary := exec.Command("../../../scripts/canary", "sh", "-c", command)
		canary.Env = append(os.Environ(), "HOME="+t.TempDir(), "GOTOOLCHAIN=local")

		output, err := canary.CombinedOutput()
		if failed := err != nil; failed != (want != "") || !strings.Contains(string(output), want) {
			t.Errorf("after %s, want %q, but got %v: %s", command, want, err, output)
		}
	}
}
