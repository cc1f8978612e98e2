package tier

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const repository = "../../.."

// A test that declares a tier is skipped in the other tiers, so CI would silently omit the test if
// no command selected both its tier and its package.
func TestCIRunsEveryTierOfEveryPackage(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil || testing.Short() {
		t.Skip("needs make")
	}

	type selection struct {
		tier Tier // "" for all tiers
		pkg  string
	}
	tested := map[selection]bool{}
	module := strings.TrimSpace(shell(t, "go list -m"))

	for _, m := range regexp.MustCompile(`(?m)^(?:.*TEST_TIER=(\w+))?.*\bgo test (.*)$`).FindAllStringSubmatch(commandsOfCI(t), -1) {
		tier, arguments := Tier(m[1]), m[2]
		if regexp.MustCompile(`-(run|skip|short|tags)\b`).MatchString(arguments) {
			continue // the command may omit some tests
		}

		for argument := range strings.FieldsSeq(shell(t, "echo "+arguments)) {
			if dir, ok := strings.CutPrefix(argument, "./"); ok {
				argument = module + "/" + dir
			}
			tested[selection{tier, argument}] = true
		}
	}

	for pkg := range strings.FieldsSeq(shell(t, "go list ./...")) {
		for _, tier := range all {
			if !tested[selection{"", pkg}] && !tested[selection{tier, pkg}] {
				t.Errorf("CI does not run the tier %s of %s; correct the Makefile", tier, pkg)
			}
		}
	}
}

func TestMakeTestInstallsOnlyOnLinux(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil || testing.Short() {
		t.Skip("needs make")
	}

	for _, system := range []string{"Linux", "Darwin", "FreeBSD"} {
		for _, arguments := range []string{"test", "-j -k test", "test-redis", "test GOOS=linux"} {
			t.Run(system+" "+arguments, func(t *testing.T) {
				out, err := makeWithStubs(t, system, arguments)

				stopped := err != nil && strings.Contains(out, "scripts/smoke")
				installed := strings.Contains(out, stubOutput)
				if onLinux := system == "Linux"; stopped == onLinux || installed != onLinux {
					t.Errorf("stopped = %t, installed = %t: %v\n%s", stopped, installed, err, out)
				}
			})
		}
	}
}

const stubOutput = "a stub ran"

// makeWithStubs runs the Makefile in a temporary directory, where uname prints system, and go and
// the scripts only print stubOutput.
func makeWithStubs(t *testing.T, system, arguments string) (string, error) {
	dir := t.TempDir()
	scripts := filepath.Join(dir, "scripts")
	testutil.Check(t, os.Mkdir(scripts, 0o755))
	testutil.WriteFile(t, filepath.Join(dir, "Makefile"), testutil.ReadFile(t, filepath.Join(repository, "Makefile")), 0o644)

	for name, output := range map[string]string{"uname": system, "go": stubOutput, "install-test-needs": stubOutput, "loopback-only": stubOutput} {
		testutil.WriteFile(t, filepath.Join(scripts, name), "#!/bin/sh\necho "+output+"\n", 0o755)
	}

	cmd := exec.Command("make", strings.Fields(arguments)...)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + scripts + ":" + os.Getenv("PATH"), "TMPDIR=" + dir, "CC=false"}

	out, err := cmd.CombinedOutput()
	return string(out), err
}

// commandsOfCI returns the commands that the make targets in .ci/run would execute, one per line.
func commandsOfCI(t *testing.T) string {
	script, err := os.ReadFile(filepath.Join(repository, ".ci/run"))
	if err != nil {
		t.Fatal(err)
	}

	var commands strings.Builder
	for _, m := range regexp.MustCompile(`(?m)^make (.*)`).FindAllSubmatch(script, -1) {
		commands.WriteString(shell(t, "make --dry-run GO=go TESTFLAGS= LEAVE_OUT= "+string(m[1])))
	}
	return strings.ReplaceAll(commands.String(), "\\\n", " ")
}

// shell returns the output of command, which it runs in the root of the repository.
func shell(t *testing.T, command string) string {
	t.Helper()

	cmd := exec.Command("sh", "-c", command)
	cmd.Dir, cmd.Stderr = repository, os.Stderr
	cmd.Env = append(os.Environ(), "MAKEFLAGS=") // ignore the options of a make that runs this test

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return string(out)
}
