package main

import "strings"

// gvisorCases test gVisor, the kernel of many container sandboxes. Unlike Linux, it includes
// threads in /proc's lists of child processes.
var gvisorCases = []testCase{
	{"scripts/smoke passes", smokeUnderGVisor},
	{"after kill -9, the guard kills the job's children and exits", shellUnderGVisor(killedUnderGVisor)},
	{"after kill -9, the key stays held while a stray process is alive", shellUnderGVisor(strayUnderGVisor)},
	{"--descendants wait ends with the job", shellUnderGVisor(waitUnderGVisor)},
	{"--timeout and --descendants kill do not wait out the grace period", shellUnderGVisor(graceUnderGVisor)},
	{"as PID 1, a successful run prints nothing", silenceUnderGVisor},
}

// shellHelpers is prepended to each script. Its await function fails after a minute.
const shellHelpers = `set -e
cd /tmp
export LOCKRUN_BACKEND=sqlite:///tmp/lockrun.db LOCKRUN_BACKEND_TIMEOUT=1m
await() { n=0; until "$@"; do test $((n += 1)) -lt 120 || { echo "timed out waiting for: $*"; exit 1; }; sleep 0.5; done; }
dead() { ! grep -qs '^State:.[^Z]' "/proc/$(cat "$1")/status"; }
guardless() { ! pgrep -r R,S,D,T -f '^job-guard' >/dev/null; }
`

const killedUnderGVisor = `
lockrun --key k --ttl 10m -c 'setsid sleep 1000 & echo $! >child; wait' &
await test -s child
sleep 2
if guardless; then exit 1; fi

kill -9 $!
await dead child
await guardless`

// strayUnderGVisor starts a process that the guard cannot attribute to the job: it is newer than
// the guard's last scan, has left the job's process group, and has an empty environment.
const strayUnderGVisor = `
lockrun --key k --ttl 10m -c 'sleep 3; (env -i setsid sh -c "echo \$\$ >stray; exec sleep 1000" &); until test -s stray; do :; done; kill -9 $PPID' || true
sleep 10
dead stray || lockrun status k`

// A run under gVisor can take a minute while all platforms are starting, so these limits are long.
const waitUnderGVisor = `
timeout -s KILL 150 lockrun --key k --descendants wait -- true`

const graceUnderGVisor = `
export LOCKRUN_TTL=30m LOCKRUN_GRACE=5m
timeout -s KILL 150 lockrun --key k --descendants kill -c 'sleep 1000 &'
timeout -s KILL 150 lockrun --key k --timeout 1s -- sleep 1000 || test $? = 124`

// underGVisor runs command as PID 1 of a gVisor sandbox on a new host.
func underGVisor(t *trial, command string, files map[string]string) result {
	h := t.newHost("a")
	for path, text := range files {
		h.put(path, text)
	}
	h.powerOn("sleep", "infinity")

	return h.sh("runsc --network=none --ignore-cgroups do " + command)
}

func shellUnderGVisor(script string) func(*trial) {
	return func(t *trial) {
		underGVisor(t, "sh /root/script", map[string]string{"/root/script": shellHelpers + script}).must()
	}
}

func smokeUnderGVisor(t *trial) {
	smoke := map[string]string{"/root/smoke": read(repoDir + "/scripts/smoke")}
	wantText(underGVisor(t, "sh /root/smoke /usr/local/bin/lockrun", smoke).must(), "smoke: ok")
}

func silenceUnderGVisor(t *trial) {
	if output := underGVisor(t, "lockrun -b sqlite:///tmp/lockrun.db --backend-timeout 1m --key k -- true", nil).must(); strings.Contains(output, "lockrun:") {
		fail("unexpected output from lockrun:\n%s", output)
	}
}
