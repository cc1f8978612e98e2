package main

import (
	"fmt"
	"time"
)

const (
	// ttl outlasts the slowest event, a restart of Kubernetes or Kafka on a busy machine.
	ttl = time.Minute

	// eventTime is how long an event lasts after a run has failed by it. That is longer than one request may take.
	eventTime = 7 * time.Second
)

// event is something that happens to a store, and is over a little later.
type event struct{ begin, end func() }

// job is the same line on two hosts. It notes its start and its end, and works until it is told to finish.
type job struct {
	*host
	key     string
	waiting string // the option with which its runs wait
	runs    []*process
}

const script = `echo start >>$LOCKRUN_KEY.log; until [ -e $LOCKRUN_KEY.finish ]; do sleep 0.5; done; echo end >>$LOCKRUN_KEY.log`

func (j *job) line(options ...string) []string {
	line := []string{"--key", j.key, "--run-id", "1", "--ttl", ttl.String(), "--heartbeat", "2s", "--grace", "1s"}
	return append(append(line, options...), "--", "sh", "-c", script)
}

func (j *job) start() {
	for _, name := range []string{"one", "two"} {
		j.runs = append(j.runs, j.spawn(j.key+" on "+name, j.line("--holder", name, j.waiting, "4m")...))
	}
}

func (j *job) log() string { return j.read(j.key + ".log") }

func (j *job) finish() { j.write(j.key+".finish", "") }

// wantOnce waits for both hosts. Neither may have given up, and a later run must find the job done.
func (j *job) wantOnce() {
	one, two := j.runs[0].wait(), j.runs[1].wait()
	later := j.spawn(j.key+" later", j.line("--standby", "4m")...).wait()

	const done = 76
	if j.log() != "start\nend\n" || min(one, two) != 0 || max(one, two) != done || later != done {
		j.Fatalf("%s has noted %q; its hosts exited %d and %d, and a later run %d", j.key, j.log(), one, two, later)
	}
}

// playRound lets three jobs meet one event: at the tick, in mid-job, and as the job ends.
func playRound(h *host, e event, k kind, n int) {
	newJob := func(moment string) *job { return &job{host: h, key: fmt.Sprint(moment, "-", n), waiting: "--standby"} }
	atTick, midJob, atEnd := newJob("tick"), newJob("mid-job"), newJob("end")
	if k == writes { // a standby would also outlast an error that is not taken for an outage
		atTick.waiting = "--wait"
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
		h.Fatalf("the event has not kept %s from starting", atTick.key)
	}

	e.end()

	time.Sleep(time.Until(hit.Add(ttl))) // only a lease that was renewed since then has lasted so long
	midJob.finish()

	for _, j := range []*job{atTick, midJob, atEnd} {
		j.wantOnce()
	}
}

// awaitFailure proves that the event has begun. Servers take a moment to apply a quota, or to forget a token.
func (h *host) awaitFailure() {
	h.await("the event fails a run", func() bool {
		const unavailable = 69
		return h.spawn("probe", "--key", "probe", "--ttl", "5s", "--backend-timeout", "3s", "--", "true").wait() == unavailable
	})
}
