package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

// hostBase is the Debian root that all hosts of this sandbox start from.
var hostBase string

func hostsFrom(suite string) func() {
	return func() { hostBase = filepath.Join(cacheDir, suite) }
}

// maskedUnits would access the kernel, the disks or a console, which a host shares with the real
// machine.
var maskedUnits = strings.Fields(`systemd-sysctl.service systemd-binfmt.service proc-sys-fs-binfmt_misc.automount
	systemd-modules-load.service systemd-pstore.service systemd-remount-fs.service systemd-journald-audit.socket
	sys-kernel-debug.mount sys-kernel-tracing.mount sys-kernel-config.mount dev-hugepages.mount sys-fs-fuse-connections.mount
	getty.target systemd-firstboot.service`)

const unitDir = "/etc/systemd/system/"

// host is a container that simulates one machine of a trial. It has lockrun, the job programs and
// the examples' units, and defines the trial's store as [backends.prod].
type host struct {
	t         *trial
	name, dir string

	unshare *exec.Cmd
	pid     string // the host's PID 1, in the sandbox's PID namespace
}

// newHost returns a host that is not yet powered on.
func (t *trial) newHost(name string) *host {
	h := &host{t: t, name: t.id + "-" + name}
	h.dir = filepath.Join(scratchDir, h.name)

	h.put("/etc/hostname", h.name+"\n")
	h.put("/etc/machine-id", strings.ReplaceAll(read("/proc/sys/kernel/random/uuid"), "-", ""))
	h.put("/etc/resolv.conf", "")
	h.put("/etc/crontab", "")
	h.put("/etc/lockrun/config.toml", fmt.Sprintf("[backends.prod]\nurl = %q\n", t.store()))

	h.install(programsDir+"/lockrun", "lockrun")
	h.install(programsDir+"/platforms", "order-reconcile")
	h.link("order-reconcile", "/usr/local/bin/order-relay")
	h.install(repoDir+"/examples/catch-up/daily-report", "daily-report")

	for _, pattern := range []string{"systemd/*", "catch-up/daily-report.*"} {
		units, _ := filepath.Glob(filepath.Join(repoDir, "examples", pattern)) // the patterns are valid
		for _, unit := range units {
			h.put(unitDir+filepath.Base(unit), read(unit))
		}
	}
	for _, unit := range maskedUnits {
		h.link("/dev/null", unitDir+unit)
	}
	return h
}

// file returns the path in the sandbox of a file in the host's overlay. To change a file while the
// host is running, use liveFile.
func (h *host) file(path string) string { return filepath.Join(h.dir, "upper", path) }

func (h *host) put(path, text string) { write(h.file(path), text) }

// copying guards the shared copies of programs, to which all hosts have hard links. A copy per host
// would take gigabytes of memory.
var copying sync.Mutex

func (h *host) install(program, name string) {
	copying.Lock()
	defer copying.Unlock()

	shared := filepath.Join(scratchDir, "copies", program)
	if _, err := os.Stat(shared); err != nil {
		try("install", "-D", program, shared).must()
	}

	check(os.MkdirAll(h.file("/usr/local/bin"), 0o755))
	try("ln", "-f", shared, h.file("/usr/local/bin/"+name)).must()
}

func (h *host) link(target, path string) {
	check(os.MkdirAll(filepath.Dir(h.file(path)), 0o755))
	check(os.Symlink(target, h.file(path)))
}

// enable does the equivalent of systemctl enable for one of the examples' units.
func (h *host) enable(unit string) *host {
	target := regexp.MustCompile(`(?m)^WantedBy=(.*)`).FindStringSubmatch(read(h.file(unitDir + unit)))[1]
	h.link("../"+unit, unitDir+target+".wants/"+unit)

	return h
}

// boot starts systemd as PID 1, and waits for multi-user.target.
func (h *host) boot() *host {
	h.powerOn("/lib/systemd/systemd")
	h.t.logs = append(h.t.logs, func() string { return h.name + ":\n" + h.sh("journalctl -q -n 25").output })

	await(h.name+" has booted", func() bool { return h.show("multi-user.target", "ActiveState") == "active" })
	return h
}

// powerOn starts the host with argv as PID 1.
func (h *host) powerOn(argv ...string) {
	group := filepath.Join(cgroupDir, h.name)
	check(os.Mkdir(group, 0o755))

	console, err := os.Create(filepath.Join(h.dir, "console"))
	check(err)
	defer console.Close()

	h.unshare = exec.Command("sh", append([]string{"-c", `echo 0 >"$0/cgroup.procs" && exec "$@"`, group,
		"unshare", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--kill-child", repoDir + "/internal/testkit/platforms/boot", hostBase, h.dir}, argv...)...)
	h.unshare.Stdout, h.unshare.Stderr = console, console
	check(h.unshare.Start())
	h.t.cleanups = append(h.t.cleanups, h.crash)
	h.t.logs = append(h.t.logs, h.console)

	await(h.name+" has mounted its root file system", func() bool {
		h.pid = strings.TrimSpace(read(fmt.Sprintf("/proc/%d/task/%[1]d/children", h.unshare.Process.Pid)))
		_, err := os.Stat("/proc/" + h.pid + "/root/run/booted")
		return err == nil
	})
}

// console returns the output of the host's PID 1.
func (h *host) console() string { return read(filepath.Join(h.dir, "console")) }

// crash kills all processes of the host immediately.
func (h *host) crash() {
	_ = h.unshare.Process.Kill() // the host may already be off
	_ = h.unshare.Wait()
}

// sh runs a shell command as root on the host.
func (h *host) sh(line string) result {
	return try("nsenter", "--all", "--target", h.pid, "/usr/bin/env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "sh", "-c", line)
}

// show returns a property of a systemd unit.
func (h *host) show(unit, property string) string {
	return strings.TrimSpace(h.sh("systemctl show --value -p " + property + " " + unit).output)
}

// awaitEnd waits for a started unit to stop, and returns its Result property.
func (h *host) awaitEnd(unit string) string {
	await(unit+" stops on "+h.name, func() bool {
		state := h.show(unit, "ActiveState")
		ended := state == "inactive" || state == "failed"
		return ended && h.show(unit, "Job") == ""
	})

	return h.show(unit, "Result")
}
