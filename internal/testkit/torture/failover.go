package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// In a failover, lockrun is killed while a second run waits for the same key. The wait is much
// shorter than the TTL, so the second job can start only if the guard releases the lease.

const (
	failover = "failover" // the kind of fault, and the prefix of its keys

	failoverTTL  = time.Minute
	failoverWait = 8 * time.Second
)

// The configurations in which the guard must find and release the lease.
const (
	oneStore       = "one store"
	ownStoreFirst  = "several stores"
	asFallback     = "the store is the fallback"
	silentFallback = "a store is down"
	changedConfig  = "the config has changed"
	withStray      = "a stray process survives" // the job kills lockrun; the guard must wait for an escaped process
)

// newFailover returns the plan of the run that is killed.
func newFailover(worker, n int, r *rand.Rand) plan {
	settings := []string{oneStore, ownStoreFirst, asFallback, silentFallback, changedConfig, withStray}

	return plan{
		key: fmt.Sprintf("%s-%d-%d", failover, worker, n), host: worker, setting: settings[r.IntN(len(settings))],
		slots: 1, ttl: failoverTTL, work: 20 * time.Second, mode: "script",
		fault: runFault{kind: failover, after: between(r, 0, 300*time.Millisecond)},
	}
}

// prepareFailover sets the options, and creates the files, that p.setting requires.
func (tr *trial) prepareFailover(p *plan) {
	switch own := "sqlite://" + filepath.Join(tr.dir, p.key+".db"); p.setting {
	case ownStoreFirst:
		p.options = []string{"-b", own, "-b", tr.cluster.url}
	case asFallback:
		p.options = []string{"-b", own, "--on-unavailable", "fallback", "--fallback", tr.cluster.url}
	case silentFallback:
		p.options = []string{"--on-unavailable", "fallback", "--fallback", "redis://" + tr.silent.Addr().String()}
	case changedConfig:
		p.options = []string{"--config", tr.configure(p.key, tr.cluster.url), "-b", "prod"}
	case withStray:
		p.mode = "stray"
	}
}

// configure writes the config file of a key, and returns its path.
func (tr *trial) configure(key, url string) string {
	path := filepath.Join(tr.dir, key+".toml")
	if err := os.WriteFile(path, fmt.Appendf(nil, "[backends.prod]\nurl = %q\n", url), 0o600); err != nil {
		panic(err)
	}
	return path
}

// listenSilently returns a listener that simulates an unresponsive store: connections succeed, but
// get no response.
func (tr *trial) listenSilently() net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tr.t.Fatalf("%v", err)
	}

	tr.t.Cleanup(func() { _ = l.Close() })
	return l
}

// failOver kills r's lockrun while a successor waits for the key, and returns when the successor
// has exited.
func (tr *trial) failOver(r *run, lockrun *os.Process) {
	next := plan{key: r.key, host: r.host, options: r.options, follows: r.n,
		slots: 1, ttl: failoverTTL, wait: failoverWait, mode: "plain", work: 20 * time.Millisecond}

	if r.setting == changedConfig {
		next.options = nil
		tr.configure(r.key, "sqlite://"+filepath.Join(tr.dir, "wrong.db"))
	}
	if r.mode != "stray" {
		time.AfterFunc(r.fault.after, func() { _ = lockrun.Kill() })
	}

	tr.contend(next)
}

// checkFailover reports a successor that was skipped after its predecessor was killed. A concurrent
// store fault or another run's stray process excuses the skip, because either can prevent the guard
// from releasing the lease.
func (k *checker) checkFailover(next *run) {
	killed := &k.runs[next.follows-1]
	if next.code != 75 || killed.code != 137 {
		return
	}

	from, to := killed.began-k.slack, killed.ended+k.slack
	fault := func(w window) bool {
		return !w.dropsHistory && w.hits(next.key) && w.from <= to && from <= cmp.Or(w.to, k.now)
	}
	otherStray := func(r run) bool {
		return r.mode == "stray" && r.n != killed.n && r.began <= to && from <= cmp.Or(r.gone, k.now)
	}

	if !slices.ContainsFunc(k.windows, fault) && !slices.ContainsFunc(k.runs, otherStray) {
		k.violated(ruleFailover, killed.setting, killed, next)
	}
}
