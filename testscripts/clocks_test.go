package testscripts

import (
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	yearAhead, yearBehind = "WRONG_CLOCK=8760h", "WRONG_CLOCK=-8760h"
	datedInFuture         = "is dated in the future"
)

var buildWrongClock = sync.OnceValues(func() (string, error) {
	program := filepath.Join(binDir, "wrongclock", "lockrun")
	return program, sandbox.Build(repo, program, sandbox.WrongClock)
})

// wrongClockBinary returns a lockrun whose wall clock is off by $WRONG_CLOCK, if cgo is available.
func wrongClockBinary(t *testing.T) string {
	program, err := buildWrongClock()
	testutil.Check(t, err)
	return program
}

// dailyFromNow returns a daily schedule whose latest tick is the current minute.
func dailyFromNow() string { return "CRON_TZ=UTC " + time.Now().UTC().Format("4 15") + " * * *" }

// checkNoFutureDates leaves a run, a hold and a timed pause under one host clock, and requires that
// a host with another clock does not blame the store's clock for them.
func (h *host) checkNoFutureDates(writerClock, readerClock string) {
	writer, reader := h.with(writerClock), h.with(readerClock)
	job := []string{"--key", "dated", "--schedule", dailyFromNow(), "--standby", "1s"}
	healthy := func() {
		h.t.Helper()
		reader.lockrun(0, "check", "--prefix", "dated")
		reader.lockrun(0, "check", "dated", "--succeeded-within", "1h")
	}

	writer.lockrun(0, append(job, "--", "true")...).silent()
	healthy()
	reader.lockrun(0, append(job, "--rerun", "--", "true")...).silent()

	writer.lockrun(0, "pause", "dated", "--for", "1h")
	reader.lockrun(75, "--key", "dated", "--", "true").silent()
	healthy()
	writer.lockrun(0, "resume", "dated")

	writer.lockrun(0, "--key", "dated", "--hold-at-least", "1h", "--", "true").silent()
	reader.lockrun(75, "--key", "dated", "--", "true").silent()
	healthy()
}

func TestRecoveryOfAConvertedJobAfterAFastClock(t *testing.T) {
	t.Parallel()
	need(t, "cgo")
	f := newRecipeFleet(t, wrongClockBinary(t), "[backends.prod]\nurl = 'sqlite://"+t.TempDir()+"/db'\n")
	h := f.hosts[0]

	for _, job := range []string{"backup", "charge_cards"} {
		key := "shop/" + job
		f.start(h.with(yearAhead), job).wants(0)
		f.start(h, job).wants(75).wantsMessage("lockrun: warning: this run is blocked", datedInFuture)
		h.lockrun(1, "check", "-b", "prod", "--prefix", key)

		if tick := f.ticks(job)[0]; job == "backup" {
			h.lockrun(0, "forget", "-b", "prod", key)
		} else {
			h.lockrun(0, "forget", "-b", "prod", key, "--run-id", tick)
			h.lockrun(0, "done", "-b", "prod", key, "--run-id", tick)
		}
		f.start(h, job).wants(0)
		h.lockrun(0, "check", "-b", "prod", "--prefix", key)
	}
	f.start(h.with(yearAhead), "charge_cards").wants(76)
}

// A host dates the records of runs that had no lease, and of runs in its local stores.
func TestHostClockIsNotBlamedOnTheStore(t *testing.T) {
	t.Parallel()
	need(t, "cgo")
	server, records := testserver.StartRedis(t, testserver.RedisConfig{Persist: true}), testserver.StartRedis(t, testserver.RedisConfig{})
	h := newHost(t, "", "")
	h.binary = wrongClockBinary(t)

	local := func() string { return "sqlite://" + t.TempDir() + "/db" }
	for _, clock := range []string{"10m", "-10m", "8760h"} {
		for name, test := range map[string]struct {
			stores, inOutage string
			exit, check      int
		}{
			"unavailable": {"--record " + records.URL(), "fail", 69, 1},
			"unlocked":    {"--record " + records.URL(), "run", 0, 0},
			"fallback":    {"--fallback " + local(), "fallback", 0, 0},
			"second":      {"-b " + local(), "run", 0, 0},
		} {
			if test.check == 1 && clock == "-10m" { // the failure would be older than the success
				continue
			}

			h.with("WRONG_CLOCK="+clock, "LOCKRUN_ON_UNAVAILABLE="+test.inOutage).sub(name+clock, func(h *host) {
				h.t.Parallel()
				proxy := testserver.StartProxy(h.t, server.Addr())
				key, stores := name+clock, strings.Fields("-b redis://"+proxy.Addr()+" "+test.stores)
				job := append(stores, "--key", key, "--schedule", dailyFromNow(), "--rerun", "--", "true")

				h.lockrun(0, job...).silent()
				proxy.Refuse()
				said := h.lockrun(test.exit, job...).stderr()
				proxy.Heal()

				said += h.lockrun(test.check, append([]string{"check", "--prefix", key}, stores...)...).stdout()
				said += h.lockrun(0, job...).stderr()
				if strings.Contains(said, datedInFuture) {
					h.t.Error(said)
				}
			})
		}
	}
}

func TestCheckDuringAClockErrorKeepsAScriptsLease(t *testing.T) {
	t.Parallel()
	need(t, "cgo")
	h := newHost(t, "sqlite://"+t.TempDir()+"/db", "")
	h.binary = wrongClockBinary(t)

	h.lockrun(0, "acquire", "--key", "k", "--ttl", "10m")
	for _, h := range []*host{h.with(yearAhead), h.with(yearBehind), h} {
		h.lockrun(0, "check")
		h.lockrun(0, "status", "k")
	}
}
