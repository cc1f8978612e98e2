package verbs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/mattn/go-isatty"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/crontab"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

var crontabRow = &config.Verb{
	Name: "crontab", Args: "[FILE]", MaxArgs: 1, PlainArgs: true,
	Help: "print a crontab with each job under a lock",
	Long: "It reads FILE or stdin, and changes nothing. Each job gets a key, its schedule, and the options that you give:\n" +
		"crontab -l | lockrun crontab -b prod --standby 1h >new && crontab new\n" +
		"It leaves alone @reboot, lines that are wrapped already, and a line below \"# lockrun: skip\".",

	Access: config.Reads, RunOptions: config.WrapsRuns,
	Options: "prefix system check", FlagsOnly: "prefix",
	Variants: map[string]config.Variant{
		"prefix": {Help: "start each key with P"},
	},
	Check: func(in *config.Input) { in.JobFlags = in.RunFlags() },
}

// doCrontab prints a crontab with each job under a lock, or with --check what is wrong with it.
func doCrontab(c *Call) error {
	text, err := readCrontab(c)
	if err != nil {
		c.UI.Err("%v", err)
		return Misused
	}

	o, err := crontabOptions(c)
	if err != nil {
		c.UI.Err("%v", err)
		return Misused
	}

	if c.Cfg.Check {
		return checkCrontab(c, text, o)
	}
	return wrapCrontab(c, text, o)
}

func wrapCrontab(c *Call, text string, o crontab.Options) error {
	wrapped, findings := crontab.Wrap(text, o)

	var verdict error
	for _, f := range findings {
		switch {
		case f.Fatal:
			c.UI.Err("line %d: %s", f.Line, f.Text)
			verdict = Misused
		case wrapped != "":
			c.UI.Warn("line %d: %s", f.Line, f.Text)
		}
	}
	if verdict != nil {
		return verdict
	}

	if wrapped == "" {
		c.UI.Warn("the crontab is empty; installing it would remove all jobs")
	}
	return c.print(wrapped)
}

func checkCrontab(c *Call, text string, o crontab.Options) error {
	var report strings.Builder
	for _, f := range crontab.Check(text, o) {
		fmt.Fprintf(&report, "line %d: %s\n", f.Line, ui.OneLine(f.Text))
	}

	if report.Len() == 0 {
		return nil
	}
	return cmp.Or(c.print(report.String()), error(No))
}

// readCrontab reads the file that is named, or stdin.
func readCrontab(c *Call) (string, error) {
	const limit = 16 << 20 // more than cron takes

	in := c.In
	if len(c.Cfg.Keys) > 0 && c.Cfg.Keys[0] != "-" {
		file, err := os.Open(c.Cfg.Keys[0])
		if err != nil {
			return "", fmt.Errorf("cannot read the crontab %s: %w; check the path", c.Cfg.Keys[0], ui.Cause(err))
		}
		defer file.Close()
		in = file
	}

	if len(c.Cfg.Keys) == 0 && isatty.IsTerminal(uintptr(ui.FdOf(in))) {
		return "", errors.New("no crontab given; name a file, or write crontab -l | lockrun crontab")
	}

	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	if len(data) > limit {
		err = errors.New("it is larger than 16 MiB")
	}
	if err != nil {
		return "", fmt.Errorf("cannot read the crontab: %w; check the path", err)
	}
	return string(data), nil
}

func crontabOptions(c *Call) (crontab.Options, error) {
	o := crontab.Options{System: c.Cfg.System, Program: installedPath(), Verbs: c.Manual.Verbs, Flags: c.Cfg.JobFlags, Prefix: c.Cfg.Prefix}

	if strings.ContainsAny(o.Prefix+strings.Join(o.Flags, ""), "\r\n") {
		return o, errors.New("an option has a line break, which a crontab cannot hold; put it into the config file")
	}
	if len(o.Prefix) > crontab.MaxPrefix {
		return o, fmt.Errorf("--prefix leaves no room for the keys; use at most %d bytes", crontab.MaxPrefix)
	}

	// A misspelt URL would stop every job. Opening a store does not use the network.
	for _, st := range c.Cfg.Backends {
		if !strings.Contains(st.URL, ":") {
			continue
		}

		b, err := c.Open(st)
		if isUsage(err) {
			return o, err
		}
		if err == nil {
			_ = b.Close()
		}
	}

	zone, err := schedule.HostZone()
	if err != nil {
		return o, fmt.Errorf("crontab %w", err)
	}
	if system := schedule.SystemZone(); !c.Cfg.Check && !schedule.SameZone(zone, system) {
		c.UI.Warn("the schedules follow TZ=%s, but this host's zone is %s; unset TZ unless cron runs with it", zone, system)
	}

	o.Zone = zone
	return o, nil
}

// installedPath returns the full path by which lockrun was started, because cron's PATH lacks /usr/local/bin. It keeps
// a symbolic link, whose target may change with each upgrade.
func installedPath() string {
	path, err := exec.LookPath(os.Args[0])
	if err != nil {
		path, err = os.Executable()
	}
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return "lockrun"
	}
	return path
}
