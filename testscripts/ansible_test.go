package testscripts

import (
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestAnsibleExample runs the example playbook on localhost. A host that still has the
// application's previous release must find the tick already done.
func TestAnsibleExample(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "ansible-playbook", "bash", "root", "unshare", "cron")
	h := exampleHost(t)

	// Define the store where cron's jobs would find it.
	h.bash(`mkdir -p .config/lockrun`).wants(0)
	testutil.WriteFile(t, h.file(".config/lockrun/config.toml"), "[backends.prod]\nurl = '"+h.backend+"'\n", 0o600)
	h = h.with("HOME="+h.file(""), "XDG_CONFIG_HOME="+h.file(".config"))
	h.program("manage.py", `echo "$LOCKRUN_KEY $1" >>ran`)

	// By default, Ansible polls a thousand times a second and writes to the user's real home
	// directory.
	testutil.WriteFile(t, h.file("ansible.cfg"), "[defaults]\ninternal_poll_interval = 0.05\nremote_tmp = "+h.file("ansible")+"\n", 0o644)

	// The first play replaces unlocked lines, and must also remove a retired per-host job.
	h.bash(`mkdir cron.d; printf '%s\n' "0 2 * * * $(id -un) $PWD/manage.py send_invoices" "@daily $(id -un) tidy # lockrun: skip" >cron.d/shop`).wants(0)

	// Mount the target directory on /etc/cron.d, because lockrun warns about a file that cron does
	// not read, and the playbook fails on any warning.
	const play = `unshare --mount --propagation private sh -ec 'mount --bind cron.d /etc/cron.d; exec "$@"' sh \
		ansible-playbook -i localhost, -c local -e "app_user=$(id -un) app_folder=$PWD cron_file=$PWD/cron.d/shop" \
		-e 'ansible_become=false ansible_pipelining=true ansible_python_interpreter=python3' "$1/examples/ansible/playbook.yml"`
	if output := h.bash(play, repo).slow().wants(0).stdout(); !strings.Contains(output, "shop/invoices") || !strings.Contains(output, "changed=1") {
		t.Errorf("unexpected output from ansible-playbook:\n%s", output)
	}

	// The store did not exist during the first play. The second records the jobs.
	h.lockrun(0, "init")
	h.lockrun(1, "check")
	if output := h.bash(play, repo).slow().wants(0).stdout(); !strings.Contains(output, "changed=0") {
		t.Errorf("the second play reports a change:\n%s", output)
	}
	if jobs := h.lockrun(0, "status").stdout(); !strings.Contains(jobs, "shop/invoices") || !strings.Contains(jobs, "shop/sessions") {
		t.Errorf("the store expects only these jobs:\n%s", jobs)
	}

	if output := h.lockrun(0, "crontab", "--system", "--check", "cron.d/shop").stderr(); output != "" {
		t.Errorf("crontab --check printed %s", output)
	}

	played := regexp.MustCompile(`(?m)^0 2 \* \* \* \S+ (.*)\n`).FindStringSubmatch(h.read(h.file("cron.d/shop")))
	edited := strings.NewReplacer("{{ app_user }}", "shop", "{{ app_folder }}", "/srv/old").Replace(readRepo(t, "examples/ansible/jobs.cron"))
	testutil.WriteFile(t, h.file("edited"), edited, 0o644)
	older := regexp.MustCompile(`(?m)^0 2 \* \* \* shop (.*)\n`).FindStringSubmatch(h.lockrun(0, "crontab", "--system", "edited").stdout())
	if played == nil || older == nil {
		t.Fatalf("a crontab lacks the 02:00 job; the playbook wrote:\n%s", h.read(h.file("cron.d/shop")))
	}

	h.bash(played[1]).wants(0)
	h.bash(strings.ReplaceAll(older[1], "/srv/old", ".")).wants(76)
	if ran := h.read(h.file("ran")); ran != "shop/invoices send_invoices\n" {
		t.Errorf("the jobs logged %q, want one run of shop/invoices", ran)
	}

	const unreachable = "backend_timeout = '100ms'\n[backends.prod]\nurl = 'redis://127.0.0.1:1'\n"
	testutil.WriteFile(t, h.file(".config/lockrun/config.toml"), unreachable, 0o600)
	if output := h.bash(play, repo).slow().wants(0).stdout(); !strings.Contains(output, "cannot record the schedules") {
		t.Errorf("the play hides that the store is unavailable:\n%s", output)
	}
}
