//go:build linux

package testscripts

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// callerScripts keep running while their job runs, and share file descriptors with it. "$@" is the
// job, which creates the file "started", waits for the file "proceed", and fails.
var callerScripts = map[string]string{
	"reads its input during the job": `read -r first
		"$@" <&0 & await started
		read -r second; touch proceed; wait
		read -r third; echo "$first $second $third" >items`,

	"reads another descriptor during the job": `seq 5 >list; exec 7<list
		"$@" </dev/null & await started
		read -r first <&7; touch proceed; wait
		cat <&7 >rest`,

	"has another child that reads the input": `(await started; read -r a; touch proceed; await ended; read -r b; echo "$a $b" >items) <&0 &
		"$@"; touch ended; wait $!; echo "sibling: $?"`,

	"starts another child during the job": `"$@" & job=$!; await started
		(await ended; exit 7) & touch proceed
		wait $job; echo "job: $?"; touch ended; wait $!; echo "sibling: $?"`,

	"writes to its log during the job": `echo before
		"$@" & await started
		echo during; echo warning >&2; touch proceed; wait; echo after`,
}

// compareCallers checks that lockrun changes nothing for the caller: its input position, its other
// children and its log.
func compareCallers(t *testing.T) {
	const await = "await() { until test -e $1; do sleep 0.01; done; }\n"
	retries := wrapping{"--retries", "--retries 2 --retry-delay 0 --keep-output 1KB"}

	for _, name := range slices.Sorted(maps.Keys(callerScripts)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			// Unlike dash, bash lets a background command inherit stdin.
			j := realJob{
				callerSetup: `exec bash -c '` + await + callerScripts[name] + `' bash "$@"`,
				script:      await + "touch started; await proceed; exit 3",
				rowsFile:    rows,
			}

			for _, p := range []*destination{inCronsFile, inLog} {
				plain := j.run(t, p, nil)
				for _, w := range []wrapping{readmeRecipe, retries} {
					j.compare(t, p, w, plain, j.run(t, p, strings.Fields("lockrun --key job "+w.options+" --")))
				}
			}
		})
	}
}
