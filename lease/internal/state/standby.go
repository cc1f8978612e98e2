package state

// StandingBy returns the names of the live queue entries of standbys that are waiting to take over runID.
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

// TicketNumber returns the number with which a ticket begins.
func TicketNumber(ticket string) int64 {
	number, _ := splitTicket(ticket)
	return number
}
