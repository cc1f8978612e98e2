package installed

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// "make platforms" checks the first three cases against the real cron implementations.
func TestVariablesOfEachCron(t *testing.T) {
	const environment = "# why\nexport STORE=\"prod\"\nBOTH=pam\nHOME=/root\nSHELL=/bin/zsh\nPATH=/opt\nCUT=a# why\n"
	const cron, both = "HOME=/home/shop LOGNAME=shop PATH=", "BOTH=crontab CUT=a "
	debian := []string{"etc/environment", environment, "etc/pam.d/cron", "@include common\n", "etc/pam.d/common", "session required pam_env.so\n"}
	redHat := []string{"etc/environment", environment, "etc/pam.d/crond", "auth include system-auth\n", "etc/pam.d/system-auth", "auth required pam_env.so\n"}

	shop, root := Account{name: "shop", home: "/home/shop", uid: "1000"}, Account{name: "root", home: "/root", uid: "0"}
	for name, c := range map[string]struct {
		cron          Cron
		account       Account
		want, warning string
	}{
		"Debian": {hostWith(t, crontab.Vixie, "linux", debian...), shop, both + cron + "/usr/bin:/bin SHELL=/bin/sh STORE=prod", ""},
		"cronie": {hostWith(t, crontab.Cronie, "linux", redHat...), shop, both + cron + "/usr/bin:/bin:/usr/sbin:/sbin SHELL=/bin/sh STORE=prod USER=shop", ""},
		"BusyBox": {hostWith(t, crontab.BusyBox, "linux", append(debian, "etc/passwd", "root:x:0:0::/root:/bin/ash\n")...), shop,
			"CALLER=1 HOME=/home/shop LOGNAME=shop SHELL=/bin/ash USER=shop", "inherits your environment"},

		"root under cronie": {hostWith(t, crontab.Cronie, "linux", append(redHat, "run/systemd/system/x", "", "etc/locale.conf", `LANG="de_DE"`)...), root,
			"BOTH=crontab HOME=/root LANG=de_DE LOGNAME=root PATH=/usr/bin:/bin:/usr/sbin:/sbin SHELL=/bin/sh USER=root", ""},
		"Ubuntu": {hostWith(t, crontab.Vixie, "linux", append(debian, "lib/systemd/system/cron.service", "ExecStart=/usr/sbin/cron -f -P $EXTRA_OPTS\n")...), shop,
			both + cron + "/opt SHELL=/bin/sh STORE=prod", ""},
		"FreeBSD": {hostWith(t, crontab.Vixie, "freebsd", "etc/environment", environment), shop,
			"BOTH=crontab " + cron + "/sbin:/bin:/usr/sbin:/usr/bin:/usr/local/sbin:/usr/local/bin SHELL=/bin/sh USER=shop", "login.conf"},

		"pam_env.conf": {hostWith(t, crontab.Vixie, "linux", "etc/pam.d/cron", "session required pam_env.so\n", "etc/security/pam_env.conf",
			"A DEFAULT=\"a b\"\nB DEFAULT=x OVERRIDE=${A}@{HOME}\nC DEFAULT=c\nC\n"), shop,
			"A=a b B=a b/home/shop BOTH=crontab " + cron + "/usr/bin:/bin SHELL=/bin/sh", ""},
		"pam_env.conf with unsupported syntax": {hostWith(t, crontab.Vixie, "linux", "etc/pam.d/cron", "session required pam_env.so\n", "etc/security/pam_env.conf",
			`A DEFAULT=\$`), shop, "BOTH=crontab " + cron + "/usr/bin:/bin SHELL=/bin/sh", "pam_env.conf"},
	} {
		v := c.cron.Variables(c.account, Crontab{Path: "/etc/crontab"}, map[string]string{"BOTH": "crontab", "LOGNAME": "other"}, []string{"CALLER=1"})
		if got := strings.Join(v.Env(), " "); got != c.want || !strings.Contains(v.Warning, c.warning) || (v.Warning == "") != (c.warning == "") {
			t.Errorf("%s: got %s with the warning %q", name, got, v.Warning)
		}
	}
}

func TestOldBusyBoxIgnoresCrontabPath(t *testing.T) {
	for program, want := range map[string]string{"\x7fELF\x00BusyBox v1.35.0 (Debian)": "/image", "BusyBox v1.37.0": "/crontab", "": "/crontab"} {
		cron := hostWith(t, crontab.BusyBox, "linux", "bin/busybox", program)

		v := cron.Variables(Account{}, Crontab{}, map[string]string{"PATH": "/crontab"}, []string{"PATH=/image"})
		if v.Values["PATH"] != want {
			t.Errorf("with %q: got %s", program, v.Values["PATH"])
		}
	}
}

func TestUmask(t *testing.T) {
	daemon, err := AccountOf("daemon", nil)
	testutil.Check(t, err)

	for _, c := range []struct {
		pam, defs string
		want      int
	}{
		{"", "UMASK 077", 0o022},
		{"session optional pam_umask.so", "UMASK 077", 0o077},
		{"session optional pam_umask.so umask=027 usergroups", "UMASK 077", 0o007},
		{"session optional pam_umask.so", "USERGROUPS_ENAB yes", 0o002},
	} {
		cron := hostWith(t, crontab.Vixie, "linux", "etc/pam.d/cron", c.pam, "etc/login.defs", c.defs)
		if got := cron.Umask(daemon, Crontab{}); got != c.want {
			t.Errorf("%q with %q: got %03o", c.pam, c.defs, got)
		}
	}
}

func TestMayConfigure(t *testing.T) {
	const pam, pamEnv = "etc/pam.d/cron", "session required pam_env.so\n"

	for name, c := range map[string]struct {
		cron Cron
		want bool
	}{
		"Debian":           {hostWith(t, crontab.Vixie, "linux", pam, pamEnv, "etc/environment", "LANG=C\n"), false},
		"inherited PATH":   {hostWith(t, crontab.Vixie, "linux", "etc/default/cron", "EXTRA_OPTS=-P\n"), false},
		"/etc/environment": {hostWith(t, crontab.Vixie, "linux", pam, pamEnv, "etc/environment", "LOCKRUN_BACKEND=prod\n"), true},
		"pam_env.conf":     {hostWith(t, crontab.Vixie, "linux", pam, pamEnv, "etc/security/pam_env.conf", "XDG_CONFIG_HOME DEFAULT=/srv\n"), true},
		"BusyBox":          {hostWith(t, crontab.BusyBox, "linux"), true},
		"supercronic":      {hostWith(t, crontab.Supercronic, "linux"), true},
	} {
		if c.cron.MayConfigure(Account{name: "shop"}, Crontab{}, nil) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}

func TestLacksProgram(t *testing.T) {
	local := []string{"usr/local/bin/lockrun", ""}

	for name, c := range map[string]struct {
		cron Cron
		want bool
	}{
		"Debian":            {hostWith(t, crontab.Vixie, "linux", local...), true},
		"cronie":            {hostWith(t, crontab.Cronie, "linux", local...), true},
		"in /usr/bin":       {hostWith(t, crontab.Vixie, "linux", "usr/bin/lockrun", ""), false},
		"in cronie's /sbin": {hostWith(t, crontab.Cronie, "linux", "sbin/lockrun", ""), false},
		"cron -P":           {hostWith(t, crontab.Vixie, "linux", "lib/systemd/system/cron.service", "ExecStart=/usr/sbin/cron -f -P\n"), false},
		"crond -P":          {hostWith(t, crontab.Cronie, "linux", "etc/sysconfig/crond", "CRONDARGS=-P\n"), false},
		"BusyBox":           {hostWith(t, crontab.BusyBox, "linux", local...), false},
		"supercronic":       {hostWith(t, crontab.Supercronic, "linux", local...), false},
		"no cron":           {hostWith(t, "", "linux", local...), false},
		"macOS":             {hostWith(t, crontab.Vixie, "darwin", local...), false},
	} {
		if got := c.cron.LacksProgram("lockrun", ""); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}

	// A crontab's PATH also replaces the one that a daemon passes on.
	inherits := hostWith(t, crontab.Cronie, "linux", append(local, "etc/sysconfig/crond", "CRONDARGS=-P\n")...)
	if !inherits.LacksProgram("lockrun", "/usr/bin:/bin") || inherits.LacksProgram("lockrun", "/bin:/usr/local/bin") {
		t.Error("the crontab's PATH is ignored")
	}
}
