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

// mood selects the colour of the overview's headline.
type mood int

const (
	moodNeutral mood = iota
	moodCalm
	moodSlow
	moodLate
	moodFailing
)

// String returns the mood's CSS class.
func (m mood) String() string {
	return [...]string{moodCalm: "calm", moodSlow: "slow", moodLate: "late", moodFailing: "failing"}[m]
}

// mood returns the headline's mood if s is the state of the worst job that needs attention.
func (s state) mood() mood {
	switch s {
	case stateFailing:
		return moodFailing
	case stateLate:
		return moodLate
	case stateSlow:
		return moodSlow
	}
	return moodNeutral
}
