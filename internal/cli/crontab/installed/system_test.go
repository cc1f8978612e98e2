package installed

import (
	"os"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestSystemSkipsFilesThatCronIgnores(t *testing.T) {
	for _, c := range []struct {
		kind         crontab.Cron
		system, want string
	}{
		{crontab.Vixie, "linux", "crontab program shop"},
		{crontab.Cronie, "linux", "crontab shop shop.cron"},
		{crontab.BusyBox, "linux", ""},
		{crontab.Vixie, "freebsd", "crontab #shop# program shop shop.cron shop.rpmsave shop~ port"},
	} {
		cron := hostWith(t, c.kind, c.system, "etc/crontab", "crontab", "usr/local/etc/cron.d/port", "port")
		for name, mode := range map[string]os.FileMode{
			"shop": 0o644, "shop.cron": 0o600, "shop.rpmsave": 0o644, "shop~": 0o644, "#shop#": 0o644, ".shop": 0o644,
			"shared": 0o664, "program": 0o755,
		} {
			write(t, cron.path("etc/cron.d/"+name), name, mode)
		}
		if os.Getuid() == 0 {
			write(t, cron.path("etc/cron.d/theirs"), "theirs", 0o644)
			testutil.Check(t, os.Chown(cron.path("etc/cron.d/theirs"), 65534, 65534))
		}

		var texts []string
		found, leftOut := cron.System()
		for _, in := range found {
			texts = append(texts, in.Text)
		}
		if strings.Join(texts, " ") != c.want || len(leftOut) == 0 {
			t.Errorf("%s on %s: got %q, %v", c.kind, c.system, texts, leftOut)
		}
	}
}

func TestReplaceSetsTrustedModeWithoutWideningAccess(t *testing.T) {
	for before, after := range map[os.FileMode]os.FileMode{0o644: 0o644, 0o600: 0o600, 0o640: 0o640, 0o775: 0o644} {
		cron := hostWith(t, crontab.Cronie, "linux")
		path := cron.path("etc/cron.d/shop")
		write(t, path, "old", before)

		file := cron.File(path, []string{"XDG_STATE_HOME=" + t.TempDir()})
		old, err := file.Read()
		testutil.Check(t, err)
		_, err = file.Replace(old, "new")
		testutil.Check(t, err)

		now, _ := file.Read()
		if info, _ := os.Stat(path); info.Mode() != after || now.Text != "new" || now.Ignored || old.Ignored != (before == 0o775) {
			t.Errorf("%v became %v: %+v, %+v", before, info.Mode(), old, now)
		}
	}
}
