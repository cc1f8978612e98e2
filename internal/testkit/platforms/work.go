package main

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

// work lets each job run for jobTime, and records whether it finished or was interrupted.
type work struct {
	tick time.Time

	mu     sync.Mutex
	starts []*start
}

type start struct {
	*job
	at   time.Time
	fate string // finished or interrupted; "" while the job runs
}

const (
	finished    = "finished"
	interrupted = "interrupted"
)

func (w *work) oversee(started <-chan *job) {
	for j := range started {
		s := &start{job: j, at: time.Now()}

		w.mu.Lock()
		w.starts = append(w.starts, s)
		w.mu.Unlock()

		go w.finish(s)
	}
}

func (w *work) finish(s *start) {
	fate := finished

	select {
	case <-s.ended:
		fate = interrupted
	case <-time.After(jobTime):
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	s.fate = fate
	s.send("0")
}

// all returns the job starts so far, oldest first.
func (w *work) all() (starts []start) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, s := range w.starts {
		starts = append(starts, *s)
	}
	return starts
}

func (w *work) startsOf(name string) []start {
	return slices.DeleteFunc(w.all(), func(s start) bool { return s.Args[0] != name })
}

func (w *work) awaitBoth() {
	await("both jobs start", func() bool { return len(w.startsOf(report)) > 0 && len(w.startsOf(payment)) > 0 })
}

// want checks that the named job started once per element of fates, with those outcomes.
func (w *work) want(name string, fates ...string) {
	var got []string
	for _, s := range w.startsOf(name) {
		got = append(got, s.fate)
	}

	if !slices.Equal(got, fates) {
		fail("the outcomes of the %s were %v, want %v", name, got, fates)
	}
}

func (w *work) describe() (text string) {
	for _, s := range w.all() {
		after := s.at.Sub(w.tick).Round(time.Second)
		text += fmt.Sprintf("the %s started %s after the tick on %s: %s\n", s.Args[0], after, s.Host, cmp.Or(s.fate, "still running"))
	}
	return text
}
