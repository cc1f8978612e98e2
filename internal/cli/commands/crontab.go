package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/mattn/go-isatty"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/apply"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

var crontabRow = &config.Command{
	Name: "crontab", Args: "[FILE]", MaxArgs: 1, PlainArgs: true, MayBeProgram: true,
	Help: "add locking to the jobs in a crontab",
	Long: "Use --adopt once to copy your crontab to a source file, with lock settings as comments:\n" +
		"    crontab -l | lockrun crontab --adopt -b prod --prefix shop/ \\\n" +
		"        --timeout 1h --keep-output 16KB >jobs.cron\n" +
		"Give each application its own --prefix, and choose a --timeout longer than your longest job. By default, " +
		"--adopt adds --ttl 10m and a --standby longer than the timeout plus the TTL.\n" +
		"Review each job before --apply. Leave a job unlocked if it works on its own host's files or services, or tests whether its host is the primary; " +
		"the hosts must then not overwrite one destination. Keep the file in git, and install it on each host:\n" +
		"    lockrun crontab --apply jobs.cron\n" +
		"For a file in /etc/cron.d, add --system to both commands, and --to /etc/cron.d/NAME to the second.\n" +
		"Without --apply, lockrun reads FILE or stdin, prints the converted crontab, and changes nothing. Each job gets a key, " +
		"its schedule, and the options that you pass. @reboot lines and lines that already use a lock are left unchanged. " +
		"lockrun warns about each job that may behave differently under a lock.\n" +
		"In the source file, \"# lockrun: defaults OPTIONS\" sets options for the jobs below it. " +
		"Above a job or at the end of its line, \"# lockrun: --key NAME --timeout 1h\" sets that job's options, " +
		"\"# lockrun: skip\" in place of those options leaves the job unlocked so that it runs on every host, and \"# lockrun: ok\" silences its warnings.",

	Access: config.Reads, RunOptions: config.WrapsRuns,
	Options: "adopt apply to print force prefix system check undo", FlagsOnly: "prefix",
	Variants: map[string]config.Variant{
		"prefix": {Help: "prefix each key with P"},
		"print":  {Help: "with --apply, only list the changes (dry run)"},
		"force":  {Help: "with --apply, install the file even if a safety check fails"},
	},
	Check: checkCrontabMode,
}

func checkCrontabMode(in *config.Input) {
	in.Jobs = in.ForJobs()
	// With --apply, these flags are meant for this invocation. Copying --verbose to the jobs would
	// make cron send mail for every run.
	if in.Apply {
		delete(in.Jobs.Flags, "quiet")
		delete(in.Jobs.Flags, "verbose")
	}

	var modes []string
	for name, chosen := range map[string]bool{"--adopt": in.Adopt, "--apply": in.Apply, "--check": in.Check, "--undo": in.Undo} {
		if chosen {
			modes = append(modes, name)
		}
	}
	slices.Sort(modes)

	switch {
	case len(modes) > 1:
		in.Reject("%s and %s cannot be combined; remove one of them", modes[0], modes[1])
	case in.Apply && len(in.Keys) == 0:
		in.Reject("--apply needs a file; use lockrun crontab --apply FILE, or - for stdin")
	case in.To != "" && (!in.Apply || !in.System):
		in.Reject("--to needs --apply and --system")
	case in.Print && !in.Apply:
		in.Reject("--print needs --apply")
	case in.Force && !in.Apply:
		in.Reject("--force needs --apply")
	}
}

// doCrontab prints the crontab with each job wrapped in lockrun, unless a flag selects another
// mode.
func doCrontab(inv *invocation.Invocation) error {
	text, err := readCrontab(inv)
	if err != nil {
		inv.UI.Err("%v", err)
		return invocation.ErrUsage
	}

	if strings.Trim(text, "\ufeff \t\r\n") == "" && !inv.Cfg.Check {
		inv.UI.Err("the input is empty; check the file or the command that should provide the crontab")
		if inv.Cfg.Apply {
			return invocation.ErrFailed
		}
		return invocation.ErrUsage
	}

	o, err := crontabOptions(inv)
	if err != nil {
		inv.UI.Err("%v", err)
		return invocation.ErrUsage
	}

	if writesPath := !inv.Cfg.Check && !inv.Cfg.Adopt && !inv.Cfg.Undo; writesPath && isTemporaryBuild(o.Program) {
		const danger = "each crontab line would call %s, a temporary binary from go run that will be deleted; install lockrun and run the installed binary"
		if inv.Cfg.Apply {
			inv.UI.Err("nothing was changed: "+danger, o.Program)
			return invocation.ErrFailed
		}
		inv.UI.Warn(danger, o.Program)
	}

	switch {
	case inv.Cfg.Check:
		return checkCrontab(inv, text, o)
	case inv.Cfg.Apply:
		return apply.Run(inv, text, o)
	case inv.Cfg.Adopt:
		return adoptCrontab(inv, text, o)
	case inv.Cfg.Undo:
		return convertCrontab(inv, crontab.Undo, text, o)
	}
	return convertCrontab(inv, crontab.Wrap, text, o)
}

// adoptCrontab prints the source file. The notice that follows is only for a person at a terminal,
// because a script may treat any message as a problem.
func adoptCrontab(inv *invocation.Invocation, text string, o crontab.Options) error {
	err := convertCrontab(inv, crontab.Adopt, text, o)
	if err == nil && inv.UI.OnTerminal() && crontab.HasJobs(text) {
		for _, line := range crontab.ReviewNotice {
			inv.UI.Announce("%s", line)
		}
	}
	return err
}

func convertCrontab(inv *invocation.Invocation, convert func(string, crontab.Options) (string, []crontab.Finding), text string, o crontab.Options) error {
	result, findings := convert(text, o)
	for _, f := range findings {
		printFinding(inv, f)
	}

	if slices.ContainsFunc(findings, func(f crontab.Finding) bool { return f.Severity == crontab.Error }) {
		return invocation.ErrUsage
	}
	return inv.Print(result)
}

// SpoilPipe must be called after any invocation has failed. If a conversion was writing to a pipe,
// it prints a line that cron rejects, because "| crontab -" would install an empty input.
func SpoilPipe(inv *invocation.Invocation) {
	if inv.Cfg.Subcommand != crontabRow.Name || inv.Cfg.Apply || inv.Cfg.Check {
		return
	}

	// Some shells and ssh connect processes with sockets.
	if info, err := inv.Out.Stat(); err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0 {
		_, _ = inv.Out.WriteString("lockrun crontab failed, so this is not a crontab\n") // the exit code is a failure already
	}
}

// printFinding prints f and flushes, because the printer drops messages when its queue is full.
func printFinding(inv *invocation.Invocation, f crontab.Finding) {
	if f.Severity == crontab.Error {
		inv.UI.Err("%s", f)
	} else {
		inv.UI.Warn("%s", f)
	}
	inv.UI.Flush()
}

func checkCrontab(inv *invocation.Invocation, text string, o crontab.Options) error {
	file := inputFile(inv)

	// If the crontab program hangs, the input counts as not installed.
	complete := func(context.Context) *crontab.Options {
		return new(installed.CronOf(o.Host).ForCheck(text, file, o, inv.Env))
	}
	if completed := invocation.Within(inv.Cfg.BackendTimeout, complete); completed != nil {
		o = *completed
	}

	// A source file that was installed without conversion runs its jobs without locks.
	var findings []crontab.Finding
	if crontab.IsSource(text, o) && !o.IsInstalled && !isInCronDirectory(file) {
		_, findings = crontab.Wrap(text, o)
	} else {
		findings = crontab.Check(text, o)
	}

	var report strings.Builder
	for _, f := range findings {
		if f.Severity == crontab.Warning {
			printFinding(inv, f)
		} else {
			fmt.Fprintln(&report, ui.OneLine(f.String()))
		}
	}

	if report.Len() == 0 {
		return nil
	}
	return cmp.Or(inv.Print(report.String()), error(invocation.ErrFailed))
}

// inputFile returns the absolute path of the crontab, or "" for stdin or a pipe such as
// <(crontab -l).
func inputFile(inv *invocation.Invocation) string {
	if len(inv.Cfg.Keys) == 0 || inv.Cfg.Keys[0] == "-" {
		return ""
	}

	path, _ := filepath.Abs(inv.Cfg.Keys[0])
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return ""
	}
	return path
}

func isInCronDirectory(path string) bool {
	return slices.ContainsFunc([]string{"/etc/cron", "/usr/local/etc/cron", "/var/spool/cron/", "/var/cron/"}, func(start string) bool {
		return strings.HasPrefix(path, start)
	})
}

// readCrontab reads the file named on the command line, or stdin.
func readCrontab(inv *invocation.Invocation) (string, error) {
	in := inv.In
	if len(inv.Cfg.Keys) > 0 && inv.Cfg.Keys[0] != "-" {
		file, err := os.Open(inv.Cfg.Keys[0])
		if err != nil {
			return "", fmt.Errorf("cannot read the crontab %s: %w; check the path", inv.Cfg.Keys[0], ui.Cause(err))
		}
		defer file.Close()
		in = file
	}

	if len(inv.Cfg.Keys) == 0 && isatty.IsTerminal(uintptr(ui.FdOf(in))) {
		return "", errors.New("no crontab given; name a file, or use crontab -l | lockrun crontab")
	}

	data, err := io.ReadAll(io.LimitReader(in, crontab.MaxBytes+1))
	if len(data) > crontab.MaxBytes {
		return "", fmt.Errorf("the crontab is larger than %d MiB; check the path, or split it into several files", crontab.MaxBytes>>20)
	}
	if err != nil {
		return "", fmt.Errorf("cannot read the crontab: %w; check the path", err)
	}
	return string(data), nil
}

func crontabOptions(inv *invocation.Invocation) (crontab.Options, error) {
	o := crontab.Options{
		System: inv.Cfg.System, SystemFile: len(inv.Cfg.Keys) > 0 && isSystemCrontab(inv.Cfg.Keys[0]),
		Host:    crontab.ThisHost(config.Variable(inv.Env, "PATH")),
		Program: installedPath(), Commands: inv.Manual.Commands, Jobs: inv.Cfg.Jobs, Prefix: inv.Cfg.Prefix,

		CheckStores: func(stores []config.Store) error { return checkURLs(inv, stores) },
		CheckURL:    inv.CheckURL,
	}

	if strings.ContainsAny(o.Prefix+strings.Join(o.Jobs.Flags.Words(), ""), "\r\n") {
		return o, errors.New("an option contains a line break, which is not allowed in a crontab; set the option in the config file")
	}
	if len(o.Prefix) > crontab.MaxPrefix {
		return o, fmt.Errorf("--prefix is too long; use at most %d bytes", crontab.MaxPrefix)
	}

	if err := checkURLs(inv, inv.Cfg.Backends); err != nil {
		return o, err
	}

	zone, err := schedule.HostZone()
	if err != nil {
		return o, fmt.Errorf("crontab %w", err)
	}
	if system := schedule.SystemZone(); !inv.Cfg.Check && !inv.Cfg.Undo && !schedule.SameZone(zone, system) {
		inv.UI.Warn("the generated schedules use TZ=%s from your environment, but this host's time zone is %s; unset TZ unless cron uses the same value", zone, system)
	}

	o.Zone = zone
	return o, nil
}

func isSystemCrontab(file string) bool {
	path, _ := filepath.Abs(file)
	return file != "-" && (path == "/etc/crontab" || filepath.Base(filepath.Dir(path)) == "cron.d")
}

// checkURLs rejects an invalid store URL, which would prevent every job from running. Opening a
// store does not use the network.
func checkURLs(inv *invocation.Invocation, stores []config.Store) error {
	for _, st := range stores {
		if !strings.Contains(st.URL, ":") {
			continue
		}

		b, err := inv.Open(inv.Cfg, st)
		if isUsage(err) {
			return err
		}
		if err == nil {
			_ = b.Close()
		}
	}
	return nil
}

// isTemporaryBuild reports whether path is a binary that go run built in a temporary directory or
// in the build cache.
func isTemporaryBuild(path string) bool {
	return regexp.MustCompile(`/go-build\d+/|/[0-9a-f]{64}-d/`).MatchString(path)
}

// installedPath returns the absolute path by which lockrun was started, because cron's PATH lacks
// /usr/local/bin. It does not resolve a symbolic link, whose target may change with each upgrade.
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
