package sim

import (
	"fmt"
	"testing"
)

func TestMoves(t *testing.T) {
	for seed := *first; seed < *first+max(*seeds, 10); seed++ {
		checkPlan(t, fmt.Sprint("seed ", seed), generateMoves(seed))
	}
}

func init() { rareCases = append(rareCases, rareMoves...) }

var rareMoves = []string{
	"moves: --apply skips a second start",
	"moves: --rerun overrides a twin",
	"moves: a failure keeps --apply from skipping",
	"moves: a fault leaves a move uncertain",
	"moves: a fifth schedule displaces the oldest",
	"moves: a host that was left behind is refused",
	"moves: a host that was left behind runs first",
	"moves: a job leaves a time that is taken",
	"moves: a job moves again",
	"moves: a job moves back",
	"moves: a move replaces another",
	"moves: a new command drops a move",
	"moves: a retry is refused",
	"moves: a run follows a drained twin",
	"moves: a run follows a paused twin",
	"moves: a run follows a tick of another frequency",
	"moves: a run follows a tick of another period",
	"moves: a run follows a tick that is not the nearest",
	"moves: a run uses a twin's second attempt",
	"moves: a run with faults is refused",
	"moves: a run with several stores is refused",
	"moves: a run without --attempts follows a twin",
	"moves: a second line drops a move",
	"moves: a standby is refused",
	"moves: a twin has crashed",
	"moves: a twin has failed",
	"moves: a twin has succeeded",
	"moves: a twin is running",
	"moves: an old line is applied again",
	"moves: another schedule drops a move",
	"moves: twins are half a day apart",
	"moves: twins have different zones",
	"moves: twins share a month",
	"moves: twins share a week",
}
