package main

import (
	"strings"
	"time"
)

// startScripts runs each script every minute with the README's line, using the script's name as its
// key.
func startScripts(t *trial, start cron, scripts map[string]string) *host {
	line := documented("README.md", "(?m)^(lockrun --key order-reconcile .*?)$")

	h := t.newHost("a")
	crontab := "PATH=/usr/local/bin:/usr/bin:/bin\nLOCKRUN_BACKEND=prod\n"
	for key, script := range scripts {
		h.put("/root/"+key+"/job.sh", "#!/bin/sh\n"+script+"\n")
		crontab += "* * * * * cd /root/" + key + " && exec " + strings.Replace(line, "order-reconcile", key, 1) + "\n"
	}

	h.put("/root/source", crontab)
	start(h, "chmod 755 /root/*/job.sh && cat /root/source")
	return h
}

func forgottenHelpers(t *trial, start cron) {
	startScripts(t, start, map[string]string{
		"monitor": "set -e; exec >/dev/null 2>&1; while :; do sleep 1; done & false; kill $!",
		"timer":   "exec >/dev/null 2>&1; (sleep 600; kill $$) &",
	})

	await("the failure is reported", func() bool { return t.history("monitor", "failed") != "" })
	await("a second tick runs beside the first one's timer", func() bool { return strings.Count(t.history("timer", "succeeded"), `"outcome"`) >= 2 })

	for _, key := range []string{"monitor", "timer"} {
		if skipped := t.history(key, "skipped"); skipped != "" {
			fail("a tick was skipped: %s", skipped)
		}
	}
}

func searchOfProcessList(t *trial, start cron) {
	startScripts(t, start, map[string]string{"guarded": `ps ax >list; test "$(grep -cF "$0" list)" -gt 1 || exec order-reconcile`})

	t.nextJob().exit(0)
}

// cronJobDuringOutage checks that a job's script does not wait for the repeated release, although
// cron is a child of PID 1 in a PID namespace. The host outlives the job, and so does the repeater.
func cronJobDuringOutage(t *trial, start cron) {
	store := startOpenRedis(t)

	h := t.newHost("a")
	h.put("/root/source", "PATH=/usr/local/bin:/usr/bin:/bin\n* * * * * mkdir /root/once || exit; "+
		"lockrun -b "+store.url+" --key k --ttl 45m -- order-reconcile; touch /root/exited\n")
	start(h, "cat /root/source")
	j := t.nextJob()

	store.stop()
	j.exit(0)
	awaitWithin(40*time.Second, "lockrun exits", func() bool { return h.sh("test -e /root/exited").code == 0 })

	store.start()
	await("the key is free", func() bool { return try("lockrun", "status", "-b", store.url, "k").code == 1 })
	store.wantReleased("k")
}
