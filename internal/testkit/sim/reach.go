package sim

import (
	"errors"
	"strings"

	"github.com/lockrun/lockrun/backends"
)

// This file counts rare cases, because a simulation proves nothing about a case that it never
// reaches. It recognizes the kind of a document by its name.

var kinds = map[string]string{
	"a": "a roster", "c": "a request to stop", "h": "a page", "k": "a key", "o": "an output",
	"q": "a place", "r": "an archived run id", "s": "a refusal", "t": "a range of ticks", "l": "a snapshot",
}

func (w *world) observeWrite(_ *server, it backends.Item) {
	if now() > w.calmAt {
		return // ignore the checker's own cleanup
	}

	dir, _, _ := strings.Cut(it.Name, "/")
	kind := kinds[dir]
	if strings.HasSuffix(it.Name, "-pack") {
		kind = "a pack of refusals"
	}

	switch {
	case it.Version == "":
		w.reach(kind + " is removed")
	case len(it.Data) == 0:
		w.reach(kind + " is emptied")
	default:
		w.reach(kind + " is written")
	}
}

func (w *world) observeRun(r *run) {
	held, _ := errors.AsType[*backends.HeldError](r.refusal)

	for what, happened := range map[string]bool{
		"a run ends as " + string(r.outcome): r.outcome != "",
		"a waiter gets several keys":         r.started() && r.waitingAt != never && r.With != "",
		"a waiter gets the lease":            r.started() && r.waitingAt != never,
		"a lease is taken over":              r.grant.Takeover,
		"a standby takes over":               r.grant.Takeover && r.Standby > 0 && r.grant.Attempt > 1,
		"a run has a further slot":           r.grant.Slot > 0,
		"a release stays unconfirmed":        r.started() && r.outcome != "" && !r.released(),
		"a replacer stops a job":             strings.HasPrefix(r.stopReason, "replaced"),
		"a replacer is overtaken":            held != nil && held.Final && r.Replace,
		"a standby leaves a failure":         held != nil && held.Final && r.Standby > 0,
		"a run meets a pause":                held != nil && held.Paused,
		"a newcomer yields to a waiter":      held != nil && held.Reason == backends.Waiting,
		"a run meets a minimum hold":         held != nil && held.Reason == backends.MinimumHold,
		"a run meets a lock delay":           held != nil && held.Reason == backends.LockDelay,
	} {
		if happened {
			w.reach(what)
		}
	}
}
