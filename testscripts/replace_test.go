package testscripts

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// meetingPlace has two Redis servers, which the far host reaches through proxies. The proxies hold
// the far host's requests, so that the near host arrives between two of them.
type meetingPlace struct {
	far, near     *host
	first, second *testserver.Proxy

	farSecond, nearSecond string // the URLs of the second store
}

func newMeetingPlace(t *testing.T) meetingPlace {
	a, b := testserver.StartRedis(t, testserver.RedisConfig{}), testserver.StartRedis(t, testserver.RedisConfig{})
	first, second := behindProxy(t, "redis://ADDR", a), behindProxy(t, "redis://ADDR", b)

	near := newHost(t, a.URL(), "").with("LOCKRUN_BACKEND_TIMEOUT=1m")
	return meetingPlace{far: near.at(first.url), near: near, first: first.proxy, second: second.proxy, farSecond: second.url, nearSecond: b.URL()}
}

// replacer starts a run with --replace on h. In options, FIRST and SECOND stand for the stores.
func (m meetingPlace) replacer(h *host, options string, job ...string) *run {
	second := m.nearSecond
	if h == m.far {
		second = m.farSecond
	}

	options = strings.NewReplacer("FIRST", h.backend, "SECOND", second).Replace(options)
	return h.start(slices.Concat(strings.Fields("--key job --replace "+options+" --"), job)...)
}

func (m meetingPlace) startFar(options string) *holding {
	return &holding{run: m.replacer(m.far, options, "sh", "-c", holdScript, "job", "job", "0"), key: "job"}
}

// startNear starts a run on the near host, and waits until it is queued in the first store.
func (m meetingPlace) startNear(options string) *run {
	r := m.replacer(m.near, options, "true")
	m.near.await("the near host waits", func() bool { return m.near.status("job")["waiters"] == 1.0 })
	return r
}

func TestReplacerLeavesAProvisionalLeaseOfItsOwnRunAlone(t *testing.T) {
	t.Parallel()

	for options, provisional := range map[string]int{
		"--schedule @yearly --with shop":        2,
		"--schedule @yearly -b FIRST -b SECOND": 1,
		"--run-id 1 --attempts 1 --with shop":   2,
	} {
		t.Run(options, func(t *testing.T) {
			t.Parallel()
			m := newMeetingPlace(t)

			var areHeld []func() bool
			var resumes []func()
			for range provisional {
				isHeld, resume := m.first.HoldRequest("renewed by")
				areHeld, resumes = append(areHeld, isHeld), append(resumes, resume)
			}

			// A holder first reads stop requests after a second, and so before this heartbeat.
			far := m.startFar(options + " --heartbeat 1500ms")
			for _, isHeld := range areHeld {
				m.far.await("the far host confirms its lease", isHeld)
			}

			near := m.startNear(options)
			for _, resume := range resumes {
				resume()
			}

			near.wants(75)
			far.awaitJob()
			far.awaitRenewal()
			far.release().wants(0)
		})
	}
}

func TestReplacerDoesNotYieldInTheSecondStoreToTheRunThatItStopped(t *testing.T) {
	t.Parallel()

	for _, options := range []string{"-b FIRST -b SECOND", "-b FIRST -b SECOND --run-id 1"} {
		t.Run(options, func(t *testing.T) {
			t.Parallel()
			m := newMeetingPlace(t)

			acquiresFirst, grantFirst := m.first.HoldRequest("acquired by")
			far := m.startFar(options)
			m.far.await("the far host requests the first store", acquiresFirst)

			readsSecond, answerSecond := m.second.HoldRequest("")
			grantFirst()
			m.far.await("the far host requests the second store", readsSecond)

			near := m.startNear(options)
			answerSecond()

			far.wants(80)
			near.wants(0)

			// The near host has waited for the stop, which takes about a second, in the first store.
			for _, store := range []*host{m.near, m.near.at(m.nearSecond)} {
				var record struct {
					Waited float64 `json:"waited_s"`
				}
				history := store.lockrun(0, "history", "job", "--json", "--outcome", "succeeded").stdout()
				if err := json.Unmarshal([]byte(history), &record); err != nil || record.Waited < 0.5 {
					t.Errorf("the record in %s lacks the waiting time: %s", store.backend, history)
				}
			}
		})
	}
}
