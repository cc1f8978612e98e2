package testscripts

import (
	"fmt"
	"io"
	"mime/quotedprintable"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// cronHostFiles is a script that creates a host's private directories. Its etc and sbin contain
// symlinks to the few real files that cron needs.
const cronHostFiles = `home=$1 lockrun=$2
mkdir -p real/etc real/sbin etc/lockrun etc/cron.d sbin bin lib spool/crontabs
ln -s "$PWD"/real/etc/{pam.d,security,group,nsswitch.conf,ld.so.cache,alternatives} etc
ln -s "$PWD/real/sbin/cron" sbin
ln -s "$lockrun" bin
ln -s /usr/share/zoneinfo/UTC etc/localtime
echo "root:*:0:0:root:$home:/bin/sh" >etc/passwd
touch etc/crontab etc/environment mail mail.raw`

// enterCronHost is a script that mounts the host's private directories over the system's, so that
// crontabs and the README's commands run unchanged.
const enterCronHost = `mount --bind /etc real/etc
mount --bind /usr/sbin real/sbin
mount --bind etc /etc
mount --bind sbin /usr/sbin
mount --bind bin /usr/local/bin
mount --bind lib /var/lib
mount --bind spool /var/spool/cron
test ! -d zoneinfo || mount --bind zoneinfo /usr/share/zoneinfo
test ! -d usr-bin || { mount --bind /usr/bin real/bin; mount --bind usr-bin /usr/bin; }
mount -t tmpfs tmpfs /run
hostname "$1"
exec env -i PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin sh -ec "$2"`

// cronHost uses Linux namespaces to simulate a host with its own host name, processes,
// configuration, time zone, cron daemon and mail.
type cronHost struct {
	*host
	name string
	cron *exec.Cmd

	busyBox bool // runs BusyBox crond instead of Debian's cron
}

// newCronHost returns a host whose jobs start in the directory home.
func newCronHost(t *testing.T, name, home, config string) *cronHost {
	h := &cronHost{host: newHost(t, "", ""), name: name}
	h.bash(cronHostFiles, home, releaseBinary(t)).wants(0)
	testutil.WriteFile(t, h.file("etc/lockrun/config.toml"), config, 0o644)
	testutil.WriteFile(t, h.file("etc/lockrun/db.pass"), storePassword+"\n", 0o600)

	h.program("sbin/sendmail", `tee -a `+h.file("mail.raw")+` | sed '1,/^$/d' >>`+h.file("mail"))
	for _, job := range []string{"nightly", "order-reconcile"} {
		h.program("bin/"+job, `echo "${LOCKRUN_RUN_ID:-unlocked}" >>`+filepath.Join(home, "ran"))
	}

	return h
}

func (h *cronHost) inside(line string) *exec.Cmd {
	return h.command("unshare", "--mount", "--propagation", "private", "--uts", "--pid", "--kill-child", "--mount-proc",
		"sh", "-ec", enterCronHost, "sh", h.name, line)
}

// mustRun runs a shell command on the host, and requires it to succeed without output.
func (h *cronHost) mustRun(line string) {
	h.t.Helper()

	out, err := h.inside(line).CombinedOutput()
	if err != nil || len(out) > 0 {
		h.t.Fatalf("%s on %s: %v: %s", line, h.name, err, out)
	}
}

// liveInTown sets the host's time zone to Test/Town, and gives that zone the rules of another zone.
func (h *cronHost) liveInTown(rules string) {
	h.bash(`mkdir -p zoneinfo/Test; cp "/usr/share/zoneinfo/$1" zoneinfo/Test/Town
ln -sf /usr/share/zoneinfo/Test/Town etc/localtime`, rules).wants(0)
}

// boot starts cron, with an extra crontab line that creates the file "fired" at the given minute.
func (h *cronHost) boot(minute int) {
	start := `echo "%d * * * * root touch %s" >/etc/crontab; chmod 644 /etc/crontab; exec cron -f`
	if h.busyBox {
		start = `echo "%d * * * * touch %s" >>/var/spool/cron/crontabs/root; exec crond -f`
	}

	h.cron = h.inside(fmt.Sprintf(start, minute, h.file("fired")))
	h.cron.SysProcAttr = killedWithParent()
	testutil.Check(h.t, h.cron.Start())
	h.t.Cleanup(h.powerOff)
}

// powerOff kills all of the host's processes.
func (h *cronHost) powerOff() {
	_ = h.cron.Process.Kill()
	_ = h.cron.Wait()
}

// finished reports whether cron has started its jobs, and has mailed what they printed.
func (h *cronHost) finished() bool {
	_, err := os.Stat(h.file("fired"))
	daemon := livingChildren(h.cron.Process.Pid)
	if err != nil || len(daemon) != 1 {
		return false
	}

	asleep := strings.Contains(procFile(daemon[0], "stat"), ") S ")
	return asleep && len(livingChildren(daemon[0])) == 0
}

// mail returns the decoded bodies of cron's messages. Debian 13's cron encodes them.
func (h *cronHost) mail() string {
	bodies := h.read(h.file("mail"))
	if !strings.Contains(h.read(h.file("mail.raw")), "Content-Transfer-Encoding: quoted-printable") {
		return bodies
	}
	return string(testutil.Must(io.ReadAll(quotedprintable.NewReader(strings.NewReader(bodies)))))
}

func livingChildren(parent int) (pids []int) {
	for word := range strings.FieldsSeq(procFile(parent, fmt.Sprintf("task/%d/children", parent))) {
		pid, _ := strconv.Atoi(word)
		if alive(pid) {
			pids = append(pids, pid)
		}
	}

	return pids
}

// fleet is a group of hosts that share a store and a home directory.
type fleet struct {
	home  string
	hosts []*cronHost
}

func newFleet(t *testing.T, size int, config string) fleet {
	f := fleet{home: t.TempDir()}
	for i := range size {
		f.hosts = append(f.hosts, newCronHost(t, fmt.Sprint("web-", i+1), f.home, config))
	}

	return f
}

// withBusyBox replaces Debian's cron with BusyBox crond on each host.
func (f fleet) withBusyBox() fleet {
	for _, h := range f.hosts {
		h.busyBox = true
		h.bash(`rm sbin/cron; ln -s "$(command -v busybox)" sbin/crond`).wants(0)
	}

	return f
}

// install writes root's crontab on each host.
func (f fleet) install(crontab string) {
	for _, h := range f.hosts {
		testutil.WriteFile(h.t, h.file("spool/crontabs/root"), crontab, 0o600)
	}
}

func (f fleet) mustRun(line string) {
	for _, h := range f.hosts {
		h.mustRun(line)
	}
}

// ran returns the entries that the jobs have logged, one per run.
func (f fleet) ran() []string {
	text, _ := os.ReadFile(filepath.Join(f.home, "ran"))
	return strings.Fields(string(text))
}

// wants waits for cron to finish on the hosts that are up. It then checks the number of runs, and
// matches their combined mail against pattern.
func (f fleet) wants(t *testing.T, runs int, pattern string) {
	t.Helper()

	mail := ""
	for _, h := range f.hosts {
		if h.cron.ProcessState == nil && !eventually(waitLimit, h.finished) {
			t.Fatalf("cron on %s has not finished; it mailed %q", h.name, h.mail())
		}
		mail += h.mail()
	}

	t.Logf("runs: %q, mail: %q", f.ran(), mail)
	if len(f.ran()) != runs || !regexp.MustCompile(`\A`+pattern+`\z`).MatchString(mail) {
		t.Errorf("want %d runs, and mail like %q", runs, pattern)
	}
}

// wantsFilesOf checks that the jobs of f wrote the same files as the jobs of other.
func (f fleet) wantsFilesOf(t *testing.T, other fleet) {
	t.Helper()

	out, err := exec.Command("diff", "-r", "--exclude=ran", other.home, f.home).CombinedOutput()
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
