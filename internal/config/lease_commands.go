package config

import "path"

// The subcommands that acquire, renew or release a lease. Package main implements them.
var (
	RunCommand = &Command{
		Name: "run", Needs: "--key KEY", Args: "-- COMMAND [ARG...]", MaxArgs: Unlimited, PlainArgs: true,
		Help: "run a command unless it is already running",
		Long: "Always put -- before the command. lockrun executes the command directly, without a shell. The word \"run\" is optional.\n" +
			"For pipes and redirections, pass a shell command line instead: lockrun --key KEY -c 'dump >new && mv new backup'",
		Access: Writes, scope: ofRun,
		Check: checkRun,
	}

	AcquireCommand = &Command{
		Name: "acquire", Needs: "--key KEY",
		Help: "acquire a lock for a shell script and print its fencing token",
		Long: "With --while-pid $$, the lease is renewed until the script exits. Otherwise --ttl is required, and the lease expires after that time.\n" +
			"This script holds the lock across two steps; any steps that you append run without the lock. Select a shared store with LOCKRUN_BACKEND, or with the same -b in each command:\n" +
			acquireRecipe +
			"Keep the signal traps. Without them, bash releases the lock in the middle of a cancelled step, and records a success.\n" +
			"lockrun cannot stop your script if the lease is lost, so call lockrun renew before each step that must not run twice. " +
			"renew exits 79 if the lease is no longer held.\n" +
			"If the lease is not granted, acquire exits 75 (held or paused), 76 (already done) or 69 (store unavailable).",
		Access: Writes, scope: ofAcquire,
		Options: "result-file", FlagsOnly: "result-file",
		Variants: map[string]Variant{
			"ttl": {Help: "how long the lease lasts after each renewal. Without `--while-pid`, " +
				"this option is required, and the script must finish or renew the lease within this time", Default: "60s with --while-pid"},
			"result-file": {Help: "write the result to this file as JSON: the lease with its token and slot, or the reason why it was not granted"},
		},
		Check: checkAcquire,
	}

	RenewCommand = &Command{
		Name: "renew", Needs: "--key KEY --token N",
		Help:   "extend a lease obtained with acquire",
		Long:   "Exits 79 if the lease is no longer held. --ttl must be a duration; auto is not accepted.",
		Access: Writes, scope: ofHolder,
		Options: "ttl",
		Variants: map[string]Variant{
			"ttl":    {Help: "how long the lease lasts from now on", Default: "the original TTL"},
			"record": {Help: recordsHelp},
		},
		Check: checkRenew,
	}

	ReleaseCommand = &Command{
		Name: "release", Needs: "--key KEY --token N",
		Help: "release a lease obtained with acquire",
		Long: "Add --status $? so that a failed script is recorded as failed. Exits 79 if the lease was no longer held.\n" +
			"In an EXIT trap, $? can be 0 after a cancellation, so also set the signal traps that lockrun help acquire shows.\n" +
			"A lease with a run id or schedule requires --status. Without it, release frees the lock, records a failure and exits 64.",
		Access: Writes, scope: ofHolder,
		Options: "status",
		Check:   checkHolder,
	}
)

const acquireRecipe = `    #!/bin/sh
    set -e
    token=$(lockrun acquire --key deploy --wait 20m --while-pid $$)
    trap 'exit 129' HUP; trap 'exit 130' INT
    trap 'exit 141' PIPE; trap 'exit 143' TERM
    trap 'lockrun release --key deploy --token "$token" --status $?' EXIT
    ./migrate
    lockrun renew --key deploy --token "$token"
    ./switch
    rc=$?; [ $rc -eq 0 ] || exit $rc # set -e misses a last step with &&
    trap - EXIT
    lockrun release --key deploy --token "$token" --status 0
`

func checkRun(in *Input) {
	switch {
	case in.shellLine != "" && len(in.Command) > 0:
		in.Reject("-c takes the whole command line as one argument, and cannot be combined with another command; use -c 'COMMAND ARG...'")
	case in.shellLine == "" && (len(in.Command) == 0 || in.Command[0] == ""):
		in.Reject("no command given; put it after the options: lockrun --key KEY -- COMMAND")
	case in.Key == "":
		in.Reject(noKey)
	case in.shellLine != "":
		in.Command = []string{shellOf(in.s.env), "-c", in.shellLine}
	}
}

// shellOf returns $SHELL, or /bin/sh if $SHELL is unset or is a placeholder such as nologin.
// systemd's User= sets $SHELL even for accounts that cannot log in.
func shellOf(env []string) string {
	shell := Variable(env, "SHELL")
	if shell == "" || lists("false true nologin sync null git-shell", path.Base(shell)) {
		return "/bin/sh"
	}
	return shell
}

const noKey = "no key given; name the lock with --key KEY"

func checkAcquire(in *Input) {
	switch {
	case in.Key == "":
		in.Reject(noKey)
	case !in.Given("while-pid") && in.Flagged("heartbeat"):
		in.Reject("--heartbeat needs --while-pid, which enables automatic lease renewal")
	case !in.Given("while-pid") && !in.Given("ttl"):
		in.Reject("acquire needs --while-pid or --ttl, because nothing else renews the lock; " +
			"pass --while-pid $$ to hold the lock until the script exits, or a --ttl that is longer than the work")
	}
}

func checkHolder(in *Input) {
	switch {
	case in.Key == "":
		in.Reject(noKey)
	case !in.Given("token"):
		in.Reject("no token given; pass --token with the number that lockrun acquire printed")
	}
}

func checkRenew(in *Input) {
	checkHolder(in)

	if !in.Given("ttl") {
		in.TTL = 0
	} else if in.TTL == 0 && in.Flagged("ttl") { // in a file or variable, auto is meant for acquire
		in.Reject("--ttl auto applies only to new leases; omit --ttl to renew with the original TTL")
	}
}
