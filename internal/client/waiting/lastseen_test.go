package waiting

import (
	"errors"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

// Answer.LastSeen is nil here, because the run keeps no sighting of an additional store.
func TestAPauseSeenOnlyByAProbeIsRespectedDuringAnOutage(t *testing.T) {
	run := Run{Key: "k", Wait: m, Timeout: 5 * s, IfDown: Continues, NextTick: Forever}

	seen, _ := Next(run, Acquiring(run, 0, 0), Answer{}, 0)
	seen, step := Next(run, seen, Answer{Err: &backends.HeldError{Key: "k", Paused: true}, Vetoed: true}, 0)

	for now := s; step.Do != GiveUp && now < h; now += s {
		seen, step = Next(run, seen, Answer{Err: errDown}, now)
	}
	if !errors.Is(step.Err, ErrLastSeen) {
		t.Errorf("the run ends with %v, which lets the job start during the pause", step.Err)
	}
}
