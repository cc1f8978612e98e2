package crontab

import (
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// maintenanceCommands lists programs that maintain the host they run on. If args is set, a program
// counts only when it has one of those arguments.
var maintenanceCommands = []struct{ programs, args string }{
	{programs: "run-parts anacron logrotate savelog newsyslog tmpwatch tmpreaper systemd-tmpfiles sessionclean updatedb mandb"},
	{programs: "shutdown reboot halt poweroff sysctl swapoff iptables nft ipset"},
	{programs: "apt apt-get aptitude yum dnf zypper apk pacman unattended-upgrade unattended-upgrades cron-apt"},
	{programs: "ntpdate ntpd sntp chronyc hwclock"},
	{programs: "fstrim e2scrub_all checkarray mdadm smartctl zpool btrfs"},
	{programs: "certbot certbot-auto acme.sh dehydrated freshclam rkhunter chkrootkit aide lynis"},
	{programs: "sa1 sa2 debian-sa1 df free uptime vmstat iostat"},
	{programs: "chef-client salt-call ansible-pull cf-agent"},
	{programs: "kill pkill killall"},
	{programs: "puppet", args: "agent apply"},
	{programs: "journalctl", args: "--rotate --vacuum-time --vacuum-size --vacuum-files"},
	{programs: "systemctl service rc-service supervisorctl pm2 nginx apachectl apache2ctl", args: "restart reload try-restart stop reopen graceful reboot poweroff"},
	{programs: "docker podman docker-compose", args: "prune restart"},
}

var localDir = pattern(`^/(tmp|var/(tmp|log|cache|crash|lib/php\w*))(/|$)`)

const onlyOneHost = ", but with a lock only one host would run it; "

// checkHostLocal warns about jobs that must run on every host.
func checkHostLocal(p *plan, _ *jobIndex) string {
	if work := hostMaintenance(p.script); work != "" {
		return work + onlyOneHost + p.hostRemedy()
	}
	if writesHeartbeatFile(p.script) {
		return "the job updates a per-host file" + onlyOneHost + p.hostRemedy()
	}
	return ""
}

// hostMaintenance describes how s maintains the host that runs it, or returns "".
func hostMaintenance(s shellscript.Script) string {
	if slices.ContainsFunc(s.Writes, func(file string) bool {
		return strings.HasPrefix(file, "/proc/sys/") || strings.HasPrefix(file, "/sys/")
	}) {
		return "the job changes local kernel settings"
	}

	for _, c := range s.Commands {
		if maintainsHost(c, s) {
			return inContainer(c).Name() + " performs per-host maintenance"
		}
	}

	if rotatesLocalLog(s) {
		return "the job cleans up a local log"
	}
	return ""
}

func maintainsHost(c shellscript.Command, s shellscript.Script) bool {
	c = inContainer(c)
	return !c.Substituted && (isMaintenance(c) || removesTempFiles(c, s))
}

// hostRemedy returns the advice for a job whose effect depends on the host that runs it.
func (p *plan) hostRemedy() string {
	if slices.ContainsFunc(p.script.Conditions, func(c shellscript.Condition) bool { return decidesWork(c) && !p.isUniform(c) }) {
		return skipOrUniform
	}
	if p.worksOnFiles() {
		return skipOrOK + skipCaution
	}
	return skipOrOK
}

const (
	backupPrograms = `borg borgmatic restic resticprofile autorestic rsnapshot duplicity duply rdiff-backup kopia bup tarsnap backup2l
		btrbk snapper timeshift etckeeper proxmox-backup-client`
	fileTools = "find xargs rm rmdir touch mkdir cp mv ln chown chmod truncate tar zip gzip bzip2 xz zstd rsync rclone scp"
)

var tarCreate = pattern(`^(-?[a-zA-Z]*c[a-zA-Z]*|--create)$`)

// worksOnFiles reports whether the job backs up files, or only tidies or copies them. A line that
// begins by creating an archive is a backup, whatever it then does with the archive.
func (p *plan) worksOnFiles() bool {
	isFileTool := func(c shellscript.Command) bool { return among(fileTools, c.Name()) && !c.Substituted }
	work := slices.DeleteFunc(slices.Clone(p.script.Commands), func(c shellscript.Command) bool { return !isWork(c) })

	for i, c := range work {
		archives := i == 0 && c.Name() == "tar" && len(c.Args()) > 0 && tarCreate().MatchString(c.Args()[0])
		if archives || (among(backupPrograms, c.Name()) && !anyAmong("--stdin --stdin-from-command", c.Args())) {
			return true
		}
	}
	return slices.ContainsFunc(p.script.Commands, isFileTool) && len(slices.DeleteFunc(work, isFileTool)) == 0
}

// containerMaintenance lists programs that maintain the host even from inside a container, and
// whose names are unlikely to match an unrelated argument.
const containerMaintenance = "certbot acme.sh dehydrated logrotate freshclam nginx apachectl apache2ctl supervisorctl"

// inContainer returns the maintenance command that c runs in a local container, or c itself if
// there is none.
func inContainer(c shellscript.Command) shellscript.Command {
	if !among("docker podman docker-compose", c.Name()) || !anyAmong("run exec", c.Args()) {
		return c
	}

	args := c.Args()
	for i, arg := range args {
		name, _, _ := strings.Cut(path.Base(arg), ":") // strip an image tag
		inner := shellscript.Command{Words: append([]string{name}, args[i+1:]...), Substituted: c.Substituted}

		if among(containerMaintenance, name) && isMaintenance(inner) {
			return inner
		}
	}
	return c
}

var (
	volatileDir   = pattern(`^/(run|var/run|dev/shm)/`)
	heartbeatFile = pattern(`(?i)(heartbeat|alive|healthy|healthcheck|watchdog)[^/]*$|\.prom$`)
)

// writesHeartbeatFile reports whether the job writes a file that is probably monitored on the same
// host, such as a heartbeat or metrics file.
func writesHeartbeatFile(s shellscript.Script) bool {
	isHeartbeat := func(file string) bool {
		return (volatileDir().MatchString(file) || heartbeatFile().MatchString(file)) && !shellscript.IsLogName(file)
	}

	for _, c := range s.Commands {
		if c.Name() != "touch" || s.Runs("rm") { // a file that the job removes is a temporary file
			continue
		}
		if slices.ContainsFunc(c.Args(), func(arg string) bool { return isHeartbeat(s.Path(arg)) || localDir().MatchString(s.Path(arg)) }) {
			return true
		}
	}
	return slices.ContainsFunc(s.Writes, isHeartbeat)
}

func isMaintenance(c shellscript.Command) bool {
	var args []string
	for _, arg := range c.Args() {
		name, _, _ := strings.Cut(arg, "=")
		args = append(args, name)
	}

	if path.Dir(c.Words[c.At]) == "/etc/init.d" {
		return true
	}
	return slices.ContainsFunc(maintenanceCommands, func(command struct{ programs, args string }) bool {
		return among(command.programs, c.Name()) && (command.args == "" || anyAmong(command.args, args))
	})
}

// removesTempFiles reports whether c cleans up temporary files or logs that the job did not create.
func removesTempFiles(c shellscript.Command, s shellscript.Script) bool {
	if !slices.ContainsFunc(c.Args(), localDir().MatchString) {
		return false
	}

	if c.Name() == "find" {
		return anyAmong("-delete rm /bin/rm gzip", c.Args()) || s.Runs("xargs")
	}
	return among("rm truncate", c.Name()) && !slices.ContainsFunc(s.Commands, func(other shellscript.Command) bool {
		return !among("rm truncate", other.Name()) && !other.Substituted
	})
}

// rotatesLocalLog reports whether the line only truncates, copies, moves or compresses files in
// /var/log.
func rotatesLocalLog(s shellscript.Script) bool {
	files := slices.Clone(s.Writes)

	for _, c := range s.Commands {
		switch {
		case c.Substituted:
		case among("cp mv gzip bzip2 xz zstd", c.Name()):
			files = append(files, c.Args()...)
		case !among(": true cd echo printf cat tail", c.Name()):
			return false
		}
	}
	return slices.ContainsFunc(files, func(file string) bool { return strings.HasPrefix(s.Path(file), "/var/log/") })
}

// checkHostDependent warns about jobs whose behaviour depends on the host that runs them. With a
// lock, an arbitrary host runs each tick and the others skip it.
func checkHostDependent(p *plan, _ *jobIndex) string {
	const effect = "but with a lock only one host, chosen arbitrarily, would run it; "
	s := p.script

	switch {
	case s.Runs("pgrep", "pidof", "ps"):
		return "the job searches the local process list and may mistake lockrun for the process that it is looking for; " +
			"also, with a lock only one host would run the job; " + skipIfSelective +
			"move the whole command into a script, and choose a script name, key and prefix that the search does not match"
	case s.NamesHost:
		return "the job uses the local host name, " + effect + p.hostRemedy()
	case slices.ContainsFunc(s.Commands, func(c shellscript.Command) bool { return testsFlagFile(c, s) }):
		return "the job tests for a local file, " + effect + skipOrUniform
	}
	return ""
}

func isTest(c shellscript.Command) bool { return among("test [", c.Name()) }

// testsFlagFile reports whether c tests for a file that the job does not otherwise use.
func testsFlagFile(c shellscript.Command, s shellscript.Script) bool {
	args := c.Args()
	i := slices.IndexFunc(args, func(arg string) bool { return among("-f -e", arg) })
	if !isTest(c) || i < 0 || i+1 == len(args) || args[i+1] == "/run/systemd/system" {
		return false
	}

	file := s.Path(args[i+1])
	uses := func(other shellscript.Command) bool {
		return !isTest(other) && slices.ContainsFunc(other.Words, func(word string) bool { return s.Path(word) == file })
	}
	return !settingsFile().MatchString(file) && !slices.Contains(s.Reads, file) && !slices.ContainsFunc(s.Commands, uses)
}

var settingsFile = pattern(`(^|/)\.env[^/]*$|\.env$|profile$|(^|/)\.\w+rc$|^/etc/(default|sysconfig)/`)

// checkDiscardedErrors warns if lockrun's own stderr goes to /dev/null and no monitoring is set.
func checkDiscardedErrors(p *plan, _ *jobIndex) string {
	if p.script.Mute && !p.hasMonitoring() {
		return "lockrun's errors go to /dev/null, so a store outage would go unnoticed; move the redirection into -c '...'"
	}
	return ""
}
