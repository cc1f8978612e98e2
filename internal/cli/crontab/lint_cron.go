package crontab

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// serviceAccounts are common user names that may exist on the target hosts but not on this host.
const serviceAccounts = `daemon apache nginx www httpd postgres mysql redis munin nagios zabbix tomcat jenkins ubuntu debian centos
	ec2-user admin deploy deployer app vagrant pi`

var commandStart = pattern(`^(cd |\[ |test -|if |command -v |[({]|\. |[A-Z_]+=\S* +\S)`)

// checkUserColumn warns about a user name in place of the command, or a command in place of the
// user name. Debian's cron then ignores the whole file.
func checkUserColumn(p *plan, _ *jobIndex) string {
	h := p.Host
	if p.System {
		isProgram := h.hasProgram(p.user) || slices.Contains(shellscript.Launchers, p.user) || slices.Contains(shellscript.Shells, p.user)
		if isProgram && !h.hasAccount(p.user) && !among(serviceAccounts, p.user) {
			return fmt.Sprintf("%s is a program, not a user on this host; add a user name before the command, or omit --system", p.user)
		}
		return ""
	}

	first, rest := cutFields(p.command, 1)
	next, _ := cutFields(rest, 1)
	launches := slices.Contains(shellscript.Launchers, first) || slices.Contains(shellscript.Shells, first) || slices.Contains(shellscript.Harmless, first)
	if !userName().MatchString(first) || launches || among("if while until for", first) {
		return ""
	}

	info, err := os.Stat(next)
	isDir := err == nil && info.IsDir() || strings.HasSuffix(next, "/")
	isPath := strings.Contains(next, "/") && strings.IndexAny(next, "/~.$") == 0 && !isDir
	startsCommand := commandStart().MatchString(rest) || isPath || slices.Contains(shellscript.Launchers, next) || h.hasProgram(next)

	isUser := startsCommand && (among(serviceAccounts, first) || h.hasAccount(first))
	if (isUser || strings.HasPrefix(rest, "cd ")) && !h.hasProgram(first) {
		return fmt.Sprintf("%s looks like a user name; if this is a system crontab, add --system, or cron will ignore the converted file", first)
	}
	return ""
}

// checkBareLockrun warns about a line that cron's shell cannot run, because lockrun is installed
// outside cron's PATH. Only checkDeadLines examines a crontab's own PATH or SHELL, which may suit
// another host.
func checkBareLockrun(p *plan, _ *jobIndex) string {
	if p.isDead || p.vars.has("PATH") || p.vars.has("SHELL") || !p.lacksBareLockrun() || p.firstProgram() != "lockrun" {
		return ""
	}
	return notInPath + "; write lockrun's full path, such as /usr/local/bin/lockrun"
}

var (
	beforeFormat = pattern(`(\s['"]?\+\S*|://\S*|\bprintf\s.*|=|\s--?[a-z-]+\s+)$`)
	shellSyntax  = pattern("[<>|;&`]|\\$\\(")
)

// checkPercentSign warns if the host's cron probably does not treat a % as intended. Some
// implementations treat it as the start of standard input, and others as literal text.
func checkPercentSign(p *plan, _ *jobIndex) string {
	if p.input == "" {
		return ""
	}

	before := shellscript.Read(unescape(p.command), nil)
	readsInput := before.Runs("mail", "mailx", "sendmail", "mutt", "cat", "tee", "wall", "write", "logger", "psql", "mysql", "sqlite3", "ftp", "sftp", "nc")
	isText := before.Unreadable || strings.TrimSpace(p.input) == "%" || beforeFormat().MatchString(p.command) ||
		shellSyntax().MatchString(p.input) && !readsInput

	switch literal := p.Host.Cron.literal(); {
	case literal && !isText && readsInput:
		return fmt.Sprintf("%s treats %% as literal text, "+
			"but other cron implementations treat it as the start of standard input; %s", p.Host.Cron, useScript)
	case !literal && isText:
		return `the command has an unescaped %: most cron implementations cut the command off there, while BusyBox and supercronic would run the rest outside the lock; ` +
			`write it as an unquoted \%, or ` + useScript
	}
	return ""
}

func checkHashSign(p *plan, _ *jobIndex) string {
	code, _ := p.quoted()
	if p.locked != nil { // earlier releases put the shell comment inside the quotes
		code, _ = cutComment(p.locked.command + p.locked.input)
	}

	if p.Host.Cron == BusyBox && p.times[0] != '@' && strings.Contains(code+strings.Join(p.flags.Words(), " "), "#") {
		return "BusyBox's cron ends the line at the first #, even in quotes; " + useScript
	}
	return ""
}

// checkDaySteps warns about */N in a day field if the host's cron selects different days than
// lockrun, which follows Debian's cron and cronie.
func checkDaySteps(p *plan, _ *jobIndex) string {
	fields := strings.Fields(p.times)
	if len(fields) != 5 || !p.Host.Cron.literal() {
		return ""
	}

	ofMonth, ofWeek := fields[2], fields[4]
	stepped := func(field string) bool { return strings.HasPrefix(field, "*/") && field != "*/1" }
	both := ofMonth != "*" && ofWeek != "*" && (stepped(ofMonth) || stepped(ofWeek))

	if both || p.Host.Cron == BusyBox && stepped(ofMonth) { // BusyBox counts from day 0
		return fmt.Sprintf("%s and lockrun disagree on which days */N matches; list the days explicitly, such as 1,11,21", p.Host.Cron)
	}
	return ""
}

func checkIgnoredCronTZ(p *plan, _ *jobIndex) string {
	zone := p.vars.get("CRON_TZ")
	if zone == "" || p.Host.Cron.supportsCronTZ() || !p.followsCronTZ(zone) || schedule.SameZone(zone, p.Zone) {
		return ""
	}

	return fmt.Sprintf("the schedule follows CRON_TZ=%s, but cron on Debian, Ubuntu and BusyBox ignores that "+
		"variable and uses its host's time zone (assumed to be %s); "+
		"on those systems, remove CRON_TZ, change any zone in --schedule to the host's, and convert the crontab again", unlessCommand(zone), p.Zone)
}

// followsCronTZ reports whether the ticks of the job, or those that it is advised to get, depend on
// whether cron obeys CRON_TZ=zone. A --schedule that names another zone has settled that question.
func (p *plan) followsCronTZ(zone string) bool {
	expr := p.scheduleText(p.flags)
	if !p.byHand && strings.HasPrefix(expr, "CRON_TZ="+zone+" ") {
		return true
	}

	s, err := schedule.ParseIn(expr, zone)
	return p.gaps.schedule || (err == nil && schedule.Same(expr, p.times) && schedule.SameZone(s.Zone(), zone))
}

func checkIgnoredVariables(p *plan, _ *jobIndex) string {
	if p.Host.Cron == BusyBox && p.vars.forLockrun() != nil {
		return "BusyBox's cron does not pass the crontab's LOCKRUN_ environment variables to jobs; use command-line options or the config file"
	}
	return ""
}

// checkRandomDelay warns if cronie's RANDOM_DELAY can start the job so long after its tick that
// lockrun would print a warning or select the next tick.
func checkRandomDelay(p *plan, _ *jobIndex) string {
	minutes, _ := strconv.ParseUint(p.vars.get("RANDOM_DELAY"), 10, 16)
	if minutes == 0 {
		return ""
	}

	limit := 15 * time.Minute
	tick := p.ticks.After(time.Now())
	for range 60 {
		next := p.ticks.After(tick)
		limit = min(limit, next.Sub(tick).Abs()/2)
		tick = next
	}

	if time.Duration(minutes)*time.Minute <= limit {
		return ""
	}
	return "RANDOM_DELAY can start the job so late that lockrun may mistake it for another scheduled run; remove RANDOM_DELAY and use --splay instead"
}

// checkUnknownShell warns about a SHELL that may not understand the quoting of the converted line.
func checkUnknownShell(p *plan, _ *jobIndex) string {
	name := path.Base(cmp.Or(p.vars.get("SHELL"), "sh"))
	if slices.Contains(shellscript.Shells, name) || among("ash mksh fish csh tcsh", name) {
		return ""
	}
	return fmt.Sprintf("SHELL is %s, which may not understand the generated line's quoting; "+
		"set SHELL=/bin/sh and call your interpreter in the command", ui.Quoted(unlessCommand(name)))
}
