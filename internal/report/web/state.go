package web

// state is a job's state on the page, ordered from worst to best.
type state int

const (
	stateUnset state = iota // until Job.describe is called
	stateFailing
	stateLate
	stateSlow
	stateRunning
	statePaused
	stateFine
	stateRest // no run has ended, or the last one neither succeeded nor failed
)

var stateStyles = [...]struct{ name, glyph string }{
	stateFailing: {"failing", "bad"},
	stateLate:    {"late", "late"},
	stateSlow:    {"slow", "slow"},
	stateRunning: {"running", "run"},
	statePaused:  {"paused", "pause"},
	stateFine:    {"fine", "ok"},
	stateRest:    {"rest", "skip"},
}

// String returns the state's name, which is also its CSS class.
func (s state) String() string { return stateStyles[s].name }

// Glyph returns the name of the state's symbol.
func (s state) Glyph() string { return stateStyles[s].glyph }

// tone selects the colour of the overview's headline.
type tone int

const (
	toneNeutral tone = iota
	toneCalm
	toneSlow
	toneLate
	toneFailing
)

// String returns the tone's CSS class.
func (m tone) String() string {
	return [...]string{toneCalm: "calm", toneSlow: "slow", toneLate: "late", toneFailing: "failing"}[m]
}

// tone returns the headline's tone if s is the state of the worst job that needs attention.
func (s state) tone() tone {
	switch s {
	case stateFailing:
		return toneFailing
	case stateLate:
		return toneLate
	case stateSlow:
		return toneSlow
	}
	return toneNeutral
}
