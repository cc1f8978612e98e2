package tier

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Like the real apt-get, this stub installs nothing if one of the packages is unavailable.
const aptWithoutKubectl = `case " $* " in
*" update "*) exit $UPDATE ;;
*" kubernetes-client "*) exit 100 ;;
*" --simulate "*) ;;
*) echo "$*" >>installed ;;
esac`

func TestUnavailablePackageCostsNoOtherPackage(t *testing.T) {
	script := testutil.ReadFile(t, filepath.Join(repository, "scripts/install-test-needs"))
	script = strings.ReplaceAll(script, "/usr/", "./") // keep the script away from the host's files

	for _, update := range []string{"UPDATE=0", "UPDATE=100"} {
		dir := t.TempDir()
		testutil.Check(t, os.Mkdir(filepath.Join(dir, "sbin"), 0o755))
		for name, text := range map[string]string{"apt-get": aptWithoutKubectl, "id": "echo 0", "kube-apiserver": "", "sbin/policy-rc.d": ""} {
			testutil.WriteFile(t, filepath.Join(dir, name), "#!/bin/sh\n"+text+"\n", 0o755)
		}

		cmd := exec.Command("bash", "--norc", "-c", script, "install-test-needs", "test")
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir, update}
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "apt-get cannot install: kubernetes-client;") {
			t.Errorf("%s: %v: %s", update, err, out)
		}

		installed := testutil.ReadFile(t, filepath.Join(dir, "installed"))
		if !strings.Contains(installed, " redis-server ") || !strings.Contains(installed, " zookeeper ") {
			t.Errorf("%s: the script ran apt-get %s", update, installed)
		}
	}
}

func TestOnlyToolsMayNeedWhatCIInstalls(t *testing.T) {
	defer func(was Tier) { selected = was }(selected)

	for _, c := range []struct {
		tier    Tier
		program string
		allowed bool
	}{
		{Base, "cron", false}, {Base, "busybox", false}, {Guard, "cron", false},
		{Base, "curl", true}, {Tools, "cron", true}, {"", "cron", true},
	} {
		selected = c.tier
		if err := CheckNeed(repository, c.program); (err == nil) != c.allowed {
			t.Errorf("%s in the tier %q: got %v, want allowed=%t", c.program, c.tier, err, c.allowed)
		}
	}
}
