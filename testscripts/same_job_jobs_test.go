//go:build linux

package testscripts

import (
	"slices"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
)

// realJob is a realistic job. It must be deterministic for a given destination.
type realJob struct {
	name  string
	shell string // defaults to sh
	// A process in script that outlives the job calls later (see prelude), and then writes to the
	// directory "later".
	script      string
	argv        []string // used instead of script
	callerSetup string   // shell commands that the caller runs first

	rowsFile, rowsPipe string // stdin, as a file or a pipe

	needs      []string
	only       *destination // nil means all destinations
	everywhere bool         // use all destinations, even without -cross
	differs    difference
}

// difference is a documented way in which lockrun changes a job's behaviour.
type difference struct {
	row  string // row of the table in docs/options.md; "" if nothing differs
	in   []aspect
	when func(*destination, wrapping) bool // nil means always
}

const (
	rowMessages  = "Messages"
	rowLeftovers = "Leftover processes"
	rowSignals   = "Signals"
	rowPipe      = "Output with `--keep-output`"
	rows         = "1,ann\n2,bob\n3,cy\n4,dee\n5,eve\n"
)

var realJobs = slices.Concat(printingJobs, readingJobs, lingeringJobs, inheritingJobs, differingJobs)

var printingJobs = []realJob{
	{name: "prints progress", everywhere: true, script: `echo starting; sleep 0.05; echo halfway >&2; echo finishing; touch finished`},
	{name: "fails", everywhere: true, script: `echo connecting; echo "no route to host" >&2; exit 3`},
	{name: "prints a large dump", everywhere: true, script: `seq 200000 && touch dumped`},
	{name: "prints nothing", script: `seq 1000 | gzip -n >backup.gz`},
	{name: "stops at the first error", shell: "bash", script: `set -euxo pipefail; echo one; ls missing; touch unreached`},
	{name: "mixes its streams", script: `for i in 1 2 3 4 5 6 7 8 9; do echo out $i; echo err $i >&2; done`},
	{name: "prints bytes without a newline", script: `printf '\0\377\033[2J10%%\r100%%'`},
	{name: "prints to its streams by name", script: `echo first; echo oops >/dev/stderr; exit 1`,
		differs: difference{rowPipe, []aspect{ofStdout}, func(p *destination, w wrapping) bool { return w.keepsOutput() && p == inJournal }}},
	{name: "mails its own log", only: inLog, script: `echo "ERROR: no rows"; echo note >>../job.log; echo more; cp ../job.log mail`},
	{name: "redirects itself", script: `echo before; exec >>own.log 2>&1; echo after; ls missing`},
	{name: "runs steps concurrently", script: `for i in 1 2 3; do (echo $i >part$i; echo step) & done; wait; cat part*`},
	{name: "cuts a pipeline short", shell: "bash", script: `yes | head -n 2; echo "${PIPESTATUS[@]}" >codes`},
	{name: "prints until its reader exits", only: inHead, script: `while sleep 0.01; do (echo tick) || exit; done`},
	{name: "floods a reader that exits", only: inHead, script: `yes; echo $? >code`},
	{name: "buffers its output", argv: []string{"perl", "-e", `print "row $_\n" for 1..3; warn "late\n"; close STDOUT or exit 9`},
		differs: difference{rowPipe, []aspect{ofStdout}, keptFromTerminal}},
	{name: "changes its user", needs: []string{"root", "setpriv"}, everywhere: true,
		script: `chmod 777 .; setpriv --reuid 65534 sh -c 'id -u; touch theirs; (: >>/dev/stdout) 2>/dev/null; echo $? >reopened'`},
}

var readingJobs = []realJob{
	{name: "loads a file", rowsFile: rows, script: `while IFS=, read -r id name; do echo "$name" >>loaded; done; echo ok`},
	{name: "loads a pipe", rowsPipe: rows, argv: []string{"sort", "-r", "-o", "sorted"}},
	{name: "reads one line of a file", rowsFile: rows, script: `read -r header; echo "$header"`},
	{name: "reads one line of a pipe", rowsPipe: rows, script: `read -r header; echo "$header"; exit 4`},
	{name: "leaves its input to the next command", rowsPipe: rows, argv: []string{"true"}},
	{name: "has another descriptor", callerSetup: `seq 3 >ids; exec 7<ids 8>audit`, script: `cat <&7 >&8; ls /proc/self/fd >open`},
}

// leaveWorkers is for jobs whose workers continue only after the caller has seen the exit. By
// default, lockrun would wait for those workers.
const leaveWorkers = `export LOCKRUN_DESCENDANTS=leave`

var lingeringJobs = []realJob{
	{name: "uploads in the background", callerSetup: leaveWorkers, everywhere: true, script: `(later; echo uploading; echo slowly >&2; touch later/uploaded) &`},
	{name: "fails and leaves an upload", callerSetup: leaveWorkers, script: `echo broken; (later; seq 30000; touch later/uploaded) & exit 2`},
	{name: "logs through tee", shell: "bash", script: `exec > >(tee -a tee.log) 2>&1; seq 31`},
	{name: "logs through a slow filter", callerSetup: leaveWorkers, shell: "bash",
		script: `exec > >(later; sed 's/^/stamp /' | tee -a later/log) 2>&1; seq 31; echo failed >&2; exit 1`},
	{name: "starts a daemon", script: `setsid sh -c 'read -r _ <&3; echo serving; touch later/served' &`},
	{name: "starts a daemon that redirects its streams", callerSetup: leaveWorkers, script: `(exec </dev/null >daemon.log 2>&1; later; echo serving; touch later/served) &`},
	{name: "uses nohup", script: `nohup sh -c 'read -r _ <&3; touch later/worked' >work.log 2>&1 & echo started`,
		differs: difference{rowLeftovers, []aspect{ofFiles, ofLater}, func(p *destination, _ wrapping) bool { return p == inDeadPipe }}},
	{name: "cleans up at its exit", script: `trap 'kill $!; rm scratch; echo cleaned' EXIT; touch scratch; sleep 60 & exit 5`},
}

var inheritingJobs = []realJob{
	{name: "makes private files", callerSetup: `umask 077`, script: `echo secret >dump; umask`},
	{name: "has limits and a priority", callerSetup: `ulimit -Sn 200; ulimit -c 0; set -- nice -n 5 "$@"`, script: `ulimit -a >limits; nice`},
	{name: "runs under nohup", callerSetup: `trap '' HUP`, script: `kill -HUP $$; echo survived`},
	{name: "reads its variables", callerSetup: `export EMPTY= ODD='a b
c' TZ=Asia/Tokyo`, script: `env | grep -v '^LOCKRUN_\|^TRACEPARENT=\|PWD=' | sort >variables`},
	{name: "has odd arguments", argv: []string{"printf", "<%s>", "", "--", "--key", "a b", "\xff", "$HOME"}},
	{name: "limits a step", script: `timeout 0.05 sleep 60; echo "step: $?"; exit 75`},
	{name: "takes a lock of its own", needs: []string{"flock"}, script: `exec 9>lock; flock -n 9 && echo mine`},
	{name: "prompts on its terminal", only: onTerminal, script: `stty -echo </dev/tty; echo "Password:" >/dev/tty; stty echo </dev/tty`},
}

// differingJobs demonstrate the rows of the table in docs/options.md.
var differingJobs = []realJob{
	{name: "counts lockrun's variables", script: `env | grep -c ^LOCKRUN_ >count`,
		differs: difference{row: "Variables", in: []aspect{ofFiles}}},
	{name: "inspects its parent", script: `cat /proc/$PPID/comm >parent`,
		differs: difference{row: "Parent and group", in: []aspect{ofFiles}}},
	{name: "searches the process list", script: `grep -c -e "--ke[y]" /proc/$PPID/cmdline >found || :`,
		differs: difference{row: "Process list", in: []aspect{ofFiles}}},
	{name: "starts a session", argv: []string{"perl", "-MPOSIX", "-e", `exit(setsid() < 0)`},
		differs: difference{row: "Parent and group", in: []aspect{ofExit}}},
	{name: "leaves a process on a terminal", only: onTerminal, callerSetup: leaveWorkers, script: `later &`,
		differs: difference{row: rowMessages, in: []aspect{ofStdout}}},
	{name: "is killed", script: `echo dying >last; kill -KILL $$`,
		differs: difference{row: rowSignals, in: []aspect{ofExit}}},
	{name: "exits like a killed shell", script: `(later; touch later/worked) & exit 143`,
		differs: difference{row: rowLeftovers, in: []aspect{ofLater}}},
	{name: "closes its output early", only: inPipes,
		script:  `exec >&-; for i in $(seq 20); do test -e ../end-of-output && exit; sleep 0.1; done; exit 1`,
		differs: difference{row: "Closed streams", in: []aspect{ofExit}}},
	{name: "has colours on a terminal", script: `if test -t 1; then touch colours; fi`,
		differs: difference{rowPipe, []aspect{ofFiles}, keptFromTerminal}},
	{name: "has no shebang line", callerSetup: `echo 'touch ran' >job; chmod +x job; exec 2>/dev/null`, argv: []string{"./job"},
		differs: difference{row: "A script without `#!`", in: []aspect{ofExit, ofFiles}}},
	{name: "has little address space", only: inDevNull, callerSetup: `ulimit -v 200000`, argv: []string{"true"},
		differs: difference{row: "Limits", in: []aspect{ofExit}}},
	{name: "ignores a broken pipe", only: inDevNull, callerSetup: `trap '' PIPE`, script: `yes | true; grep SigIgn /proc/self/status >ignored`,
		differs: difference{"Other builds", []aspect{ofFiles}, withoutC}},
	{name: "has no stdin", only: inDevNull, callerSetup: `exec <&-`, argv: []string{"cat"},
		differs: difference{"Other builds", []aspect{ofExit}, withoutC}},
}

func keptFromTerminal(p *destination, w wrapping) bool { return p == onTerminal && w.keepsOutput() }

func withoutC(*destination, wrapping) bool { return !sandbox.WithC }
