package state

// StandingBy finds the standby runs that are still waiting to take over runID, and returns the
// names of their queue entries.
func (d *Document) StandingBy(runID string, entries []QueueEntry, at Moment) (names []string) {
	for i := range entries {
		p := &entries[i]
		standsBy := p.Standby && p.RunID == runID && !p.Rerun && !p.Replace
		if standsBy && p.Live(at.Now) && !d.Served(p, at) {
			names = append(names, p.Item.Name)
		}
	}
	return names
}

// TicketNumber returns the numeric prefix of a queue ticket, roughly the run's arrival time in Unix
// microseconds.
func TicketNumber(ticket string) int64 {
	number, _ := splitTicket(ticket)
	return number
}
