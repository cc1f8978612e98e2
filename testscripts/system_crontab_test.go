package testscripts

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// TestSystemCrontabWithoutTarget needs a host with a private /etc, because without --to, lockrun
// searches /etc for a crontab to compare with.
func TestSystemCrontabWithoutTarget(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "root", "unshare", "cron", "bash")

	h := newCronHost(t, "web-1", t.TempDir(), "[backends.prod]\nurl = 'sqlite:///var/lib/prod.db'\n")
	source := func(prefix, job string) string {
		return `printf '# lockrun: defaults -b prod --prefix ` + prefix + `\n0 3 * * * root ` + job + `\n0 4 * * * root vacuum # lockrun: -k vacuum\n' | `
	}
	apply := func(source string, code int, wanted, unwanted string) {
		t.Helper()

		cmd := h.inside(source + "lockrun crontab --apply --system --print -")
		out, _ := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), wanted) || strings.Contains(string(out), unwanted) {
			t.Errorf("%s exited with %d and printed:\n%s", source, cmd.ProcessState.ExitCode(), out)
		}
	}

	h.mustRun(source("shop/", "pg_dump shop # lockrun: -k dump") + "lockrun crontab --system >/etc/cron.d/shop; chmod 644 /etc/cron.d/shop")
	lostKey := source("shop/", "pg_dump shop")

	apply(source("wiki/", "pg_dump wiki # lockrun: -k dump"), 0, "nothing to compare with", "shop/")
	apply(lostKey, 1, "compared with /etc/cron.d/shop", "warning")

	// Debian's cron ignores a file whose name contains a dot, but cronie does not.
	testutil.Check(t, os.Rename(h.file("etc/cron.d/shop"), h.file("etc/cron.d/shop.cron")))
	apply(lostKey, 0, "nothing to compare with", "warning")
	testutil.Check(t, os.Rename(h.file("sbin/cron"), h.file("sbin/crond")))
	apply(lostKey, 1, "compared with /etc/cron.d/shop.cron", "warning")

	testutil.Check(t, os.Mkdir(h.file("etc/cron.d/directory"), 0o755))
	apply(lostKey, 1, "warning: cannot compare the new crontab with /etc/cron.d/directory", "nothing to compare with")
}

func TestApplyQueriesPasswordProtectedStore(t *testing.T) {
	t.Parallel()
	need(t, "bash")

	h := exampleHost(t)
	redis := testserver.StartRedis(t, testserver.RedisConfig{Password: "a secret"})
	testutil.WriteFile(t, h.file("password"), "a secret\n", 0o600)
	testutil.WriteFile(t, h.file("config.toml"), fmt.Sprintf("[backends.prod]\nurl = 'redis://%s'\npassword_file = %q\n", redis.Addr(), h.file("password")), 0o600)
	h = h.with("LOCKRUN_CONFIG=" + h.file("config.toml"))

	h.lockrun(0, "-b", "prod", "--key", "backup", "--about", "pg_dump", "--", "true")
	apply := h.bash(`echo "@daily $(id -un) mysqldump # lockrun: -b prod -k backup" | lockrun crontab --apply --system - --to wiki`).wants(0)
	if !strings.Contains(apply.stderr(), `already has the key "backup" with the description "pg_dump"`) {
		t.Errorf("stderr does not report the existing key: %s", apply.stderr())
	}
}
