package main

import (
	"fmt"
	"time"
)

const (
	// ttl exceeds the slowest event, which is a restart of Kubernetes or Kafka on a busy machine.
	ttl = time.Minute

	// eventTime is how long an event lasts once it has taken effect. It exceeds the default timeout
	// of a store request.
	eventTime = 7 * time.Second
)

// event is a temporary fault of a store.
type event struct{ begin, end func() }

// job is one command line that two simulated hosts run. Its script logs its start and its end, and
// runs until finish is called.
type job struct {
	*host
	key      string
	waitFlag string // --standby or --wait
	runs     []*process
}

const script = `echo start >>$LOCKRUN_KEY.log; until [ -e $LOCKRUN_KEY.finish ]; do sleep 0.5; done; echo end >>$LOCKRUN_KEY.log`

func (j *job) line(options ...string) []string {
	line := []string{"--key", j.key, "--run-id", "1", "--ttl", ttl.String(), "--heartbeat", "2s", "--grace", "1s"}
	return append(append(line, options...), "--", "sh", "-c", script)
}

func (j *job) start() {
	for _, name := range []string{"one", "two"} {
		j.runs = append(j.runs, j.spawn(j.key+" on "+name, j.line("--holder", name, j.waitFlag, "4m")...))
	}
}

func (j *job) log() string { return j.read(j.key + ".log") }

func (j *job) finish() { j.write(j.key+".finish", "") }

// wantOnce waits for both hosts, and checks that the job ran exactly once. The other host and a
// later run must both find the job done.
func (j *job) wantOnce() {
	one, two := j.runs[0].wait(), j.runs[1].wait()
	later := j.spawn(j.key+" later", j.line("--standby", "4m")...).wait()

	const done = 76
	if j.log() != "start\nend\n" || min(one, two) != 0 || max(one, two) != done || later != done {
		j.Fatalf("%s logged %q; its hosts exited %d and %d, and a later run %d", j.key, j.log(), one, two, later)
	}
}

// playRound subjects three jobs to one event: one job is due, one is running, and one ends during
// the event.
func playRound(h *host, e event, k kind, n int) {
	newJob := func(moment string) *job { return &job{host: h, key: fmt.Sprint(moment, "-", n), waitFlag: "--standby"} }
	atTick, midJob, atEnd := newJob("tick"), newJob("mid-job"), newJob("end")
	if k == writes {
		// Use --wait, because a standby would keep waiting even if lockrun did not recognise the
		// error as an outage.
		atTick.waitFlag = "--wait"
	}

	wantRivalFound := func() {}
	if k == writes { // every store has this kind, and the round lasts long enough
		wantRivalFound = h.startRival()
	}

	midJob.start()
	atEnd.start()
	h.await("two jobs have started", func() bool { return midJob.log() != "" && atEnd.log() != "" })

	e.begin()
	h.awaitFailure()
	hit := time.Now()

	atEnd.finish()
	atTick.finish()
	atTick.start()
	time.Sleep(eventTime)
	if atTick.log() != "" {
		h.Fatalf("the event did not prevent %s from starting", atTick.key)
	}

	e.end()

	time.Sleep(time.Until(hit.Add(ttl))) // midJob survives this only if its lease is renewed
	midJob.finish()

	for _, j := range []*job{atTick, midJob, atEnd} {
		j.wantOnce()
	}
	wantRivalFound()
}

// startRival starts a job with a long TTL, and lets another run take its key. The returned function
// checks that the first job is stopped long before its next heartbeat.
func (h *host) startRival() (wantStopped func()) {
	j := &job{host: h, key: "rival"}
	line := []string{"--key", j.key, "--ttl", "45m", "--", "sh", "-c", script}

	first := h.spawn("the first copy", line...)
	h.await("the first copy has started", func() bool { return j.log() == started })
	h.spawn("unlock", "unlock", "--force", j.key).wait()
	second := h.spawn("the second copy", line...)
	h.await("the second copy has started", func() bool { return j.log() == started+started })

	return func() {
		const lost = 79
		code := first.wait()
		j.finish()

		if code != lost || second.wait() != 0 {
			h.Fatalf("the first copy exited %d, and the second %d", code, second.wait())
		}
	}
}

// awaitFailure waits until the event makes a run fail, because servers take a moment to apply a
// quota or invalidate a token.
func (h *host) awaitFailure() {
	h.await("the event makes a run fail", func() bool {
		const unavailable = 69
		return h.spawn("probe", "--key", "probe", "--ttl", "5s", "--backend-timeout", "3s", "--", "true").wait() == unavailable
	})
}
