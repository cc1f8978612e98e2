package tier

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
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
