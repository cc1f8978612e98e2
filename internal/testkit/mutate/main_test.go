package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTheSeedChoosesTheSample(t *testing.T) {
	var all []mutant
	for n := range 100 {
		all = append(all, mutant{number: n + 1, name: fmt.Sprint("clause ", n)})
	}

	some := sampleOf(all, 10, 1)
	if len(some) != 10 || !slices.Equal(some, sampleOf(all, 10, 1)) || slices.Equal(some, sampleOf(all, 10, 2)) {
		t.Errorf("seed 1 chooses %v, and seed 2 %v", some, sampleOf(all, 10, 2))
	}
}

// A renamed script would be silently skipped, and the mutants that it kills would appear to
// survive.
func TestAreasReferToExistingFiles(t *testing.T) {
	t.Chdir("../../..")

	for _, a := range areas {
		if _, err := a.sources(); err != nil {
			t.Error(err)
		}

		for _, s := range a.suites {
			for _, names := range regexp.MustCompile(`TestScripts.*\((.*)\)`).FindAllStringSubmatch(s.flags, 1) {
				for name := range strings.SplitSeq(names[1], "|") {
					if _, err := os.Stat("testscripts/scripts/" + name + ".txtar"); err != nil {
						t.Errorf("%s: %v", a.name, err)
					}
				}
			}
		}
	}
}
