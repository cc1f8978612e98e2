package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

// fleet is three hosts with Debian's cron. They run two daily jobs, a report and a payment, with
// the README's crontab recipe.
type fleet struct {
	server *server
	hosts  []*host
	off    map[*host]bool
	tick   time.Time
}

// Both jobs run the same program, and are distinguished by these arguments.
const (
	report  = "report"
	payment = "payment"
)

const (
	passwordFile = "/etc/lockrun/password"
	mailbox      = "/var/mail/root"
	endOfMail    = "-- end of mail\n"
)

// leadTime is how long before the tick the crontabs must be installed, so that an event can begin
// before the tick.
const leadTime = 15 * time.Second

func startFleet(t *trial, s *server) *fleet {
	f := &fleet{server: s, off: map[*host]bool{}}
	for _, name := range []string{"a", "b", "c"} {
		f.hosts = append(f.hosts, startCronHost(t.newHost(name), s.url))
	}

	f.hosts[0].sh("lockrun init -b prod --backend-timeout 1m").must()
	t.logs = append(t.logs, f.mail, f.history)

	for time.Until(f.tick) < leadTime { // repeat if the setup took too long on a busy machine
		f.tick = time.Now().Add(3 * leadTime).Truncate(time.Minute).Add(time.Minute)
		f.applyRecipe()
		f.runYesterdaysReport()
	}
	return f
}

// startCronHost starts cron as PID 1, because the fleets have too many hosts to run systemd on
// each.
func startCronHost(h *host, store string) *host {
	h.put("/etc/lockrun/config.toml", fmt.Sprintf("[backends.prod]\nurl = %q\npassword_file = %q\n", store, passwordFile))
	h.put(passwordFile, firstPassword)
	check(os.Chmod(h.file(passwordFile), 0o600))

	h.collectMail()
	h.powerOn("/usr/sbin/cron", "-f")
	return h
}

// collectMail installs a sendmail that appends to mailbox. Call it before the host is powered on.
func (h *host) collectMail() {
	h.put(mailbox, "")
	h.put("/usr/sbin/sendmail", fmt.Sprintf("#!/bin/sh\nprintf '%%s\\n%s' \"$(cat)\" >>%s\n", endOfMail, mailbox))
	check(os.Chmod(h.file("/usr/sbin/sendmail"), 0o755))
}

// applyRecipe adopts a plain crontab with the README's command, adds --attempts 1 to the payment,
// and installs the result on every host.
func (f *fleet) applyRecipe() {
	adopt := regexp.MustCompile(`lockrun crontab --adopt [^>\n]*`).FindString(read(repoDir + "/README.md"))

	plain := fmt.Sprintf("%s /usr/local/bin/order-reconcile %s\n%[1]s /usr/local/bin/order-reconcile %[3]s\n", f.schedule(), report, payment)
	f.hosts[0].sh(fmt.Sprintf("printf %%s '%s' | %s >/root/jobs.cron", plain, adopt)).must()

	source := read(f.hosts[0].file("/root/jobs.cron"))
	paymentsLine := regexp.MustCompile(`(# lockrun: .*)(\n.* ` + payment + `\n)`)
	source = paymentsLine.ReplaceAllString(source, "$1 --attempts 1$2")
	wantText(source, "--attempts 1")

	for _, h := range f.hosts {
		write(h.liveFile("/root/jobs.cron"), source)
		h.sh("lockrun crontab --apply /root/jobs.cron").must()
	}
}

// runYesterdaysReport gives the report's key a history, while the payment's key stays new to the
// store. lockrun handles the two cases differently.
func (f *fleet) runYesterdaysReport() {
	key := regexp.MustCompile(`--key (\S+).* ` + report + `\b`).FindStringSubmatch(f.hosts[0].sh("crontab -l | grep -v '^#'").must())
	if key == nil {
		fail("the crontab has no line for the report")
	}

	yesterday := f.tick.AddDate(0, 0, -1).UTC().Format(time.RFC3339)
	f.hosts[0].sh(fmt.Sprintf("lockrun -b prod --backend-timeout 1m --key %s --schedule '%s' --run-id %s -- true", key[1], f.schedule(), yesterday)).must()
}

func (f *fleet) schedule() string { return f.tick.UTC().Format("4 15 * * *") }

// liveFile returns the path in the sandbox of a file on a running host.
func (h *host) liveFile(path string) string { return "/proc/" + h.pid + "/root" + path }

func (h *host) runsLockrun() bool { return h.sh("pgrep -x lockrun").code == 0 }

// shutDown imitates init: it sends SIGTERM to all processes, and gives lockrun time to exit before
// it powers the host off.
func (h *host) shutDown() {
	const stopTimeout = 90 * time.Second

	h.sh("kill -s TERM -- -1")
	for began := time.Now(); h.runsLockrun() && time.Since(began) < stopTimeout; {
		time.Sleep(time.Second)
	}
	h.crash()
}

func (f *fleet) hostsThatAreOn() (on []*host) {
	for _, h := range f.hosts {
		if !f.off[h] {
			on = append(on, h)
		}
	}
	return on
}

// mail returns the bodies of all mails that cron has sent on any host.
func (f *fleet) mail() (text string) {
	for _, h := range f.hosts {
		for mail := range strings.SplitAfterSeq(read(h.file(mailbox)), endOfMail) {
			if _, body, found := strings.Cut(mail, "\n\n"); found {
				text += "mail from " + h.name + ":\n" + body
			}
		}
	}
	return text
}

func (f *fleet) history() string { return f.hostsThatAreOn()[0].sh("lockrun history -b prod").output }
