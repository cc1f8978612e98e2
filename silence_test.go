package main

import (
	"log"
	"os"
	"strings"
	"testing"
)

// net/http logs stray bytes from a server through the standard logger.
func TestLibrariesStayOffStderr(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)

	silenceLibraries()
	log.Print("Unsolicited response received on idle HTTP channel")

	if logged.Len() > 0 {
		t.Errorf("it logged %q", logged.String())
	}
}
