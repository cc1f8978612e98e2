package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// eastZone is the POSIX rule of a zone that is one minute ahead of UTC, so that a case need not wait
// for hours between the ticks of one line.
const eastZone = "EAST-0:01"

// paymentInTwoZones installs one hand-written line on a host in eastZone and on a host in UTC. Only
// the first may pay, and the second must be named by its mail and by check.
func paymentInTwoZones(startServer func(*trial) *server) func(*trial) {
	return func(t *trial) {
		s, east := startServer(t), t.newHost("east")

		zones := filepath.Join(scratchDir, t.id+"-zones")
		try("zic", "-d", zones, write(zones+".txt", "Zone East 0:01 - EAST\n")).must()
		east.put("/etc/localtime", read(zones+"/East"))

		west := startCronHost(t.newHost("west"), s.url)
		f := &fleet{server: s, hosts: []*host{startCronHost(east, s.url), west}}
		east.sh("lockrun init -b prod --backend-timeout 1m").must()
		t.logs = append(t.logs, f.mail, f.history)

		f.tick = time.Now().Add(2 * leadTime).Truncate(time.Minute).Add(2 * time.Minute) // in UTC
		line := fmt.Sprintf("%s /usr/local/bin/lockrun -b prod --key pay --schedule '%[1]s' --attempts 1 -c 'hostname >>/root/ledger'\n", f.schedule())
		for _, h := range f.hosts {
			write(h.liveFile("/root/ledger"), "")
			write(h.liveFile("/root/jobs.cron"), line)
			h.sh("crontab /root/jobs.cron && crontab -l | lockrun crontab --check").must()
		}

		await("cron has sent mail", func() bool { return f.mail() != "" })
		await("the runs have ended", func() bool { return !east.runsLockrun() && !west.runsLockrun() })

		wantSame("the hosts that paid", strings.Fields(east.sh("cat /root/ledger").must()+west.sh("cat /root/ledger").must()), []string{east.name})
		wantSame("the senders of mail", submatches(`mail from (.*):`, f.mail()), []string{west.name})
		wantText(f.mail(), fmt.Sprintf("in the time zone UTC repeats the tick %s in the time zone %s, which started on %s",
			f.tick.Add(-time.Minute).UTC().Format(time.RFC3339), eastZone, east.name))
		wantText(east.sh("lockrun check -b prod").must(), fmt.Sprintf(`%s was refused the tick %s of "pay" in UTC, because the job had succeeded in %s`,
			west.name, f.tick.UTC().Format(time.RFC3339), eastZone))
	}
}
