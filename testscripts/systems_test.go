package testscripts

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// The GitHub workflow runs this script on macOS and FreeBSD.
func TestSmokeScript(t *testing.T) {
	t.Parallel()
	need(t, "ps")

	h := newHost(t, "", "").with("TMPDIR=" + t.TempDir())
	out, err := h.command(repo+"/scripts/smoke", h.binary).CombinedOutput()
	if err != nil || !strings.HasSuffix(string(out), "smoke: ok\n") {
		t.Errorf("%v: %s", err, out)
	}
}

// With the netgo build tag, resolving a store behind a VPN with split DNS fails with "no such host"
// on macOS.
func TestMacBuildsUseTheSystemsResolver(t *testing.T) {
	t.Parallel()
	need(t, "make")

	var release struct {
		Builds []struct{ Goos, Tags []string }
	}
	testutil.Check(t, yaml.Unmarshal([]byte(readRepo(t, "goreleaser.yaml")), &release))

	tags := map[string]string{}
	for _, b := range release.Builds {
		if strings.Contains(strings.Join(b.Goos, " "), "darwin") {
			tags["goreleaser.yaml"] = strings.Join(b.Tags, ",")
		}
	}

	output, err := exec.Command("make", "-s", "-C", repo, "static-pure", "GOOS=darwin", "GO=printenv GOFLAGS #").Output()
	testutil.Check(t, err)
	tags["Makefile"] = regexp.MustCompile(`-tags=(\S+)`).FindStringSubmatch(string(output))[1]

	for _, file := range []string{"goreleaser.yaml", "Makefile"} {
		list := exec.Command("go", "list", "-tags="+tags[file], "-f", "{{.GoFiles}}", "net")
		list.Env = append(os.Environ(), "GOOS=darwin", "CGO_ENABLED=0")

		files, err := list.Output()
		if tags[file] == "" || !strings.Contains(string(files), "cgo_unix_syscall.go") {
			t.Errorf("%s has the tags %q, which leave out the system's resolver: %v", file, tags[file], err)
		}
	}
}
