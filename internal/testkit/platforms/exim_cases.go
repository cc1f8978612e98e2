package main

import (
	"fmt"
	"net"
	"net/textproto"
	"os"
	"strings"
	"time"
)

const (
	eximPart       = "exim"
	monitoringPage = "docs/monitoring.md"
)

var eximCases = []testCase{
	{"a job that fails with a 16 KB traceback sends one mail with its last line", mailedTraceback},
	{"a job that pauses itself sends a mail through after-failures.sh", mailedPause},
	{"the manual's test alert sends a failure with output, and a recovery", mailedTestAlert},
}

// mailHost is a host whose Exim has Debian's configuration for a smarthost. The smarthost is a mock
// on the sandbox's loopback interface.
type mailHost struct {
	*host
	inbox chan string
}

// newMailHost starts a host whose configuration file has the given lines in its [hook] table.
func (t *trial) newMailHost(hooks string) mailHost {
	h := mailHost{t.newHost("a"), make(chan string, 100)}

	smarthost, err := net.Listen("tcp", "127.0.0.2:0") // Exim refuses to relay to its own 127.0.0.1
	check(err)
	t.cleanups = append(t.cleanups, func() { smarthost.Close() })
	go func() {
		for conn, err := smarthost.Accept(); err == nil; conn, err = smarthost.Accept() {
			go receiveMail(textproto.NewConn(conn), h.inbox)
		}
	}()

	const exim, lockrun = "/etc/exim4/update-exim4.conf.conf", "/etc/lockrun/config.toml"
	h.put(exim, read(hostBase+exim)+fmt.Sprintf("dc_eximconfig_configtype='smarthost'\ndc_smarthost='127.0.0.2::%d'\n", smarthost.Addr().(*net.TCPAddr).Port))
	h.put(lockrun, read(h.file(lockrun))+"[hook]\n"+hooks+"\n")
	h.put("/etc/hosts", fmt.Sprintf("127.0.0.1 localhost\n127.0.1.1 %s.example %[1]s\n", h.name))
	h.put("/etc/mailname", h.name+".example\n")
	check(os.CopyFS(h.file("/usr/share/doc/lockrun/examples/hooks"), os.DirFS(repoDir+"/examples/hooks")))

	h.powerOn("sleep", "infinity")
	t.logs = append(t.logs, func() string { return h.sh("cat /var/log/exim4/*log").output })
	h.sh("update-exim4.conf && useradd --create-home shop").must()
	return h
}

// receiveMail serves one SMTP connection, and sends each message to inbox.
func receiveMail(conn *textproto.Conn, inbox chan<- string) {
	defer conn.Close()

	for reply := "220 ready"; conn.PrintfLine("%s", reply) == nil; reply = "250 ok" {
		command, err := conn.ReadLine()
		if err != nil || command == "QUIT" {
			return
		}
		if command != "DATA" || conn.PrintfLine("354 continue") != nil {
			continue
		}

		message, err := conn.ReadDotBytes()
		if err != nil {
			return
		}
		inbox <- string(message)
	}
}

// wantMails runs a script as an ordinary user, and returns the count messages that it must send.
func (h mailHost) wantMails(count int, script string) (mails []string) {
	output := h.sh("su - shop <<'END'\n" + script + "\nEND").output
	awaitWithin(time.Minute, "Exim's queue is empty", func() bool { return h.sh("exim4 -bpc").must() == "0\n" })

	for len(h.inbox) > 0 {
		mails = append(mails, <-h.inbox)
	}
	if len(mails) != count {
		fail("%d mails arrived, want %d; the script's output ends with:\n%s", len(mails), count, output[max(0, len(output)-500):])
	}
	return mails
}

func mailedTraceback(t *trial) {
	const lastLine = `OSError: cannot write "<订单>"`
	const backup = `cat >backup <<'JOB'
#!/bin/sh
seq -f '  File "/srv/shop/backup.py", line %g, in <module>' 400 >&2
printf '\033[31m%s\033[0m\n' '` + lastLine + `' >&2
exit 3
JOB
chmod +x backup
`
	mail := t.newMailHost("").wantMails(1, backup+documented(monitoringPage, `(?m)^(lockrun .*/mail\.sh .*)`))[0]

	wantText(mail, "\nSubject: lockrun: nightly failed on ")
	wantText(mail, "line 100, in <module>\n")
	wantText(mail, " "+lastLine+"\n")
}

func mailedPause(t *trial) {
	h := t.newMailHost(documented(monitoringPage, `(?m)^(problem = .*/after-failures\.sh 3 .*)`))
	failingRun := documented(monitoringPage, `(?m)^\$ (lockrun .* --pause-after 2 .*)`)

	h.wantMails(0, failingRun)
	header, _, _ := strings.Cut(h.wantMails(1, failingRun)[0], "\n\n")
	wantText(header, "the job is now paused")
	h.wantMails(0, failingRun)
}

func mailedTestAlert(t *trial) {
	hook := documented(monitoringPage, `'problem=(\S+/mail\.sh [^']*)'`)
	h := t.newMailHost(fmt.Sprintf("problem = %q\nrecovered = %[1]q", hook))

	mails := strings.Join(h.wantMails(2, documented(monitoringPage, "(?s)### Send a test alert.*?```shell.*?\n(.*?)```")), "")
	wantText(mails, "\nSubject: lockrun: alert-test failed on ")
	wantText(mails, " 5000\n")
	wantText(mails, "\nSubject: lockrun: alert-test recovered on ")
}
