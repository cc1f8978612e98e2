package holder

// If enough other standbys are ready to take over, the store keeps a standby in reserve: it looks at the key only now and
// then. This file has the holder's part in that.

// mayWaitInReserve reports whether the run can do without watching the key.
//
// A run that starts its work in an outage goes by what it has seen last, so it must keep watching. That does not apply
// while its own tick runs elsewhere, since it then waits for the store.
func (a *asker) mayWaitInReserve() bool {
	mayGoOn := a.GoesOn && !sameRun(a.refusal)
	return a.Standby > 0 && !mayGoOn
}

// pauseInReserve is called before each pause of a reserve. The store may go down and come back unnoticed during it, so the
// time for which it has answered begins anew. See backends.Caution.
func (a *asker) pauseInReserve() {
	a.contact.noteGap()

	// After an outage, runs that have not queued yet pause to take places in the order of their starts. A reserve gets no
	// place, so it need not take part.
	a.queued = true

	a.inReserve.Store(true)
	a.hangUp()
}

// hangUp gives the servers their connections back while the run is in reserve.
func (a *asker) hangUp() {
	if !a.inReserve.Load() {
		return
	}

	a.store.CloseIdleConnections()
	for _, other := range a.Others {
		other.CloseIdleConnections()
	}
}
