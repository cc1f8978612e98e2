package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/mattn/go-isatty"

	"github.com/lockrun/lockrun/internal/crontab"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// doCrontab prints a crontab with each job under a lock, or with --check what is wrong with it.
func doCrontab(c *call) int {
	text, err := c.readCrontab()
	if err != nil {
		c.ui.Err("%v", err)
		return codeUsage
	}

	o, err := c.crontabOptions()
	if err != nil {
		c.ui.Err("%v", err)
		return codeUsage
	}

	if c.cfg.Check {
		return c.checkCrontab(text, o)
	}
	return c.wrapCrontab(text, o)
}

func (c *call) wrapCrontab(text string, o crontab.Options) int {
	wrapped, findings := crontab.Wrap(text, o)

	code := codeOK
	for _, f := range findings {
		switch {
		case f.Fatal:
			c.ui.Err("line %d: %s", f.Line, f.Text)
			code = codeUsage
		case wrapped != "":
			c.ui.Warn("line %d: %s", f.Line, f.Text)
		}
	}
	if code != codeOK {
		return code
	}

	if wrapped == "" {
		c.ui.Warn("the crontab is empty; installing it would remove all jobs")
	}
	return c.print(wrapped)
}

func (c *call) checkCrontab(text string, o crontab.Options) int {
	var report strings.Builder
	for _, f := range crontab.Check(text, o) {
		fmt.Fprintf(&report, "line %d: %s\n", f.Line, ui.OneLine(f.Text))
	}

	if report.Len() == 0 {
		return codeOK
	}
	return max(c.print(report.String()), codeNo)
}

// readCrontab reads the file that is named, or stdin.
func (c *call) readCrontab() (string, error) {
	const limit = 16 << 20 // more than cron takes

	in := c.io.In
	if len(c.cfg.Keys) > 0 && c.cfg.Keys[0] != "-" {
		file, err := os.Open(c.cfg.Keys[0])
		if err != nil {
			return "", fmt.Errorf("cannot read the crontab %s: %w; check the path", c.cfg.Keys[0], ui.Cause(err))
		}
		defer file.Close()
		in = file
	}

	if len(c.cfg.Keys) == 0 && isatty.IsTerminal(uintptr(ui.FdOf(in))) {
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

func (c *call) crontabOptions() (crontab.Options, error) {
	o := crontab.Options{System: c.cfg.System, Program: installedPath(), Flags: c.cfg.JobFlags, Prefix: c.cfg.Prefix}

	if strings.ContainsAny(o.Prefix+strings.Join(o.Flags, ""), "\r\n") {
		return o, errors.New("an option has a line break, which a crontab cannot hold; put it into the config file")
	}
	if len(o.Prefix) > crontab.MaxPrefix {
		return o, fmt.Errorf("--prefix leaves no room for the keys; use at most %d bytes", crontab.MaxPrefix)
	}

	// A misspelt URL would stop every job. Opening a store does not use the network.
	for _, st := range c.cfg.Backends {
		if !strings.Contains(st.URL, ":") {
			continue
		}

		b, err := openStore(c.cfg, st)
		if codeOf(err) == codeUsage {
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
	if system := schedule.SystemZone(); !c.cfg.Check && !schedule.SameZone(zone, system) {
		c.ui.Warn("the schedules follow TZ=%s, but this host's zone is %s; unset TZ unless cron runs with it", zone, system)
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
