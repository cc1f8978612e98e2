package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"
)

// witness monitors the jobs of one trial independently of lockrun. A job counts as running while
// its connection to the witness is open.
type witness struct {
	started chan *job

	mu         sync.Mutex
	jobs       []*job
	overlapped error
}

// job is the witness's view of one job process.
type job struct {
	greeting
	conn net.Conn

	replies  chan struct{}
	ended    chan struct{}
	shutDown bool // the job finished its cleanup; valid once ended is closed
}

func newWitness() *witness { return &witness{started: make(chan *job, 100)} }

// listenForJobs accepts connections from jobs, and passes each job to the witness of its trial. It
// calls reportStray for a job that belongs to no trial.
func listenForJobs(trials map[string]*trial, reportStray func(error)) {
	listener, err := net.Listen("tcp", witnessAddress)
	check(err)

	greet := func(conn net.Conn) {
		j := &job{conn: conn, replies: make(chan struct{}, 100), ended: make(chan struct{})}
		lines := bufio.NewScanner(conn)
		if !lines.Scan() || json.Unmarshal(lines.Bytes(), &j.greeting) != nil {
			return
		}
		go j.listen(lines)

		if err := assign(j, trials); err != nil {
			reportStray(err)
		}
	}

	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go greet(conn)
		}
	}()
}

// assign passes j to the witness of the trial whose id begins j.Place.
func assign(j *job, trials map[string]*trial) error {
	id, _, _ := strings.Cut(j.Place, "-")
	t, ok := trials[id]
	if !ok {
		return fmt.Errorf("a job started in %q, which belongs to no trial: %+v", j.Place, j.greeting)
	}

	t.add(j)
	return nil
}

// add registers j, and records an overlap if an earlier job with the same key is still alive.
func (w *witness) add(j *job) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, earlier := range w.jobs {
		if earlier.Key == j.Key && earlier.isAlive() {
			w.overlapped = fmt.Errorf("%q started on %s while it was still running on %s", j.Key, j.Host, earlier.Host)
		}
	}

	w.jobs = append(w.jobs, j)
	w.started <- j
}

func (w *witness) overlap() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.overlapped
}

func (w *witness) nextJob() *job { return w.nextJobWithin(waitLimit) }

func (w *witness) nextJobWithin(limit time.Duration) *job {
	select {
	case j := <-w.started:
		check(w.overlap())
		return j
	case <-time.After(limit):
		fail("no job started within %s", limit)
		return nil
	}
}

// hasNewJob reports whether nextJob would return immediately.
func (w *witness) hasNewJob() bool { return len(w.started) > 0 }

func (w *witness) wantNoNewJob() {
	if w.hasNewJob() {
		fail("an unexpected job started: %+v", w.nextJob().greeting)
	}
}

func (j *job) listen(lines *bufio.Scanner) {
	defer close(j.ended)

	for lines.Scan() {
		switch lines.Text() {
		case msgAlive:
			j.replies <- struct{}{}
		case msgShutDown:
			j.shutDown = true
		}
	}
}

// send sends a command to the job. It ignores errors, because the job may have exited.
func (j *job) send(command string) { fmt.Fprintln(j.conn, command) }

// isAlive pings the job, and reports whether it is still running. A reply also proves that the job
// has executed all earlier commands. A job that does not reply within waitLimit counts as running.
func (j *job) isAlive() bool {
	j.send(cmdPing)

	select {
	case <-j.replies:
		return true
	case <-j.ended:
		return false
	case <-time.After(waitLimit):
		return true
	}
}

// oblige makes the job exit 0 after SIGTERM.
func (j *job) oblige() {
	if j.send(cmdOblige); !j.isAlive() {
		fail("the job on %s has exited", j.Host)
	}
}

func (j *job) exit(code int) {
	j.send(fmt.Sprint(code))
	j.awaitEnd()
}

func (j *job) awaitEnd() {
	select {
	case <-j.ended:
	case <-time.After(waitLimit):
		fail("the job on %s did not exit", j.Host)
	}
}

// awaitShutdown waits for the job to exit, and checks that it shut down on SIGTERM instead of being
// killed.
func (j *job) awaitShutdown() {
	j.awaitEnd()
	if !j.shutDown {
		fail("the job on %s was killed before it could clean up", j.Host)
	}
}
