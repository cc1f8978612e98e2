package testscripts

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// sudo resets PATH, so make install must work without Go.
func TestInstallNeedsNoGo(t *testing.T) {
	t.Parallel()
	need(t, "make")
	root := filepath.Join(t.TempDir(), "a root")
	testutil.Check(t, runMake(filepath.Join(binDir, "lockrun"), "install", "GO=/no/go", "DESTDIR="+root, "PREFIX=/opt"))

	testutil.Check(t, exec.Command(root+"/opt/bin/lockrun", "version").Run())
	for file, want := range map[string]string{
		"man/man1/lockrun.1":                     ".TH",
		"bash-completion/completions/lockrun":    "complete ",
		"zsh/site-functions/_lockrun":            "#compdef",
		"fish/vendor_completions.d/lockrun.fish": "complete ",
		"doc/lockrun/examples/hooks/mail.sh":     "#!",
	} {
		text, err := os.ReadFile(root + "/opt/share/" + file)
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", file, want, err)
		}
	}
}

func TestLicensesCoverWhatIsLinked(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "musl-gcc", "dpkg")

	cmd := exec.Command(filepath.Join(repo, "scripts", "licenses"))
	cmd.Stderr = os.Stderr
	text, err := cmd.Output()
	testutil.Check(t, err)

	info, err := buildinfo.ReadFile(releaseBinary(t))
	testutil.Check(t, err)

	titles := []string{"Go ", "musl", "modernc.org/sqlite@"}
	for _, module := range info.Deps {
		titles = append(titles, module.Path+"@"+module.Version)
	}
	for _, title := range titles {
		if !strings.Contains(string(text), "\n======== "+title) {
			t.Errorf("%s is missing", title)
		}
	}
}
