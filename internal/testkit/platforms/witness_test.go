package main

import (
	"strings"
	"testing"
)

func TestAJobOutsideEveryTrialIsReported(t *testing.T) {
	trials := map[string]*trial{"t0": {id: "t0", witness: newWitness()}}

	err := assign(&job{greeting: greeting{Place: "default"}}, trials)
	if err == nil || !strings.Contains(err.Error(), `"default"`) || trials["t0"].hasNewJob() {
		t.Errorf("a job outside every trial: got %v, want an error that names its place", err)
	}

	err = assign(&job{greeting: greeting{Place: "t0-web"}}, trials)
	if err != nil || !trials["t0"].hasNewJob() {
		t.Errorf("a job of t0 did not reach its witness: %v", err)
	}
}
