package sim

import (
	"fmt"
	"testing"
)

func TestMoves(t *testing.T) {
	reached := map[string]int{}
	for seed := *first; seed < *first+max(*seeds, 10); seed++ {
		addReached(reached, checkPlan(t, fmt.Sprint("seed ", seed), generateMoves(seed)))
	}
	logReached(t, reached)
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
	"moves: a job moves again",
	"moves: a job moves back",
	"moves: a move replaces another",
	"moves: a new line has an earlier schedule",
	"moves: a new line moves a job",
	"moves: a new line with a new time is no move",
	"moves: a new line's start is skipped",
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
	"moves: check names a host whose run has ended as done",
	"moves: check names a host whose run has ended as succeeded",
	"moves: one file: a line returns with a new time",
	"moves: one file: a new host brings the new time",
	"moves: one file: a new host has an old file",
	"moves: one file: a second start is prevented",
	"moves: one file: the two lines have different descriptions",
	"moves: the next start omits a tick",
	"moves: twins are half a day apart",
	"moves: twins have different zones",
	"moves: twins share a month",
	"moves: twins share a week",
}
