package config

import "path"

// The commands that take, renew or release a lease. Package main carries them out.
var (
	Run = &Verb{
		Name: "run", Needs: "--key KEY", Args: "-- COMMAND [ARG...]", MaxArgs: Unlimited, PlainArgs: true,
		Help: "run a command unless it is already running",
		Long: "Always write -- before the command. lockrun starts it directly, without a shell. You can leave out the word run.\n" +
			"For pipes and redirections, give a shell line instead: lockrun --key KEY -c 'dump | gzip >file'",
		Access: Writes, Since: FirstRelease, scope: ofRun,
		Check: checkRun,
	}

	Acquire = &Verb{
		Name: "acquire", Needs: "--key KEY",
		Help: "take the lock for a shell script, and print its token",
		Long: "With --while-pid $$ the lease is renewed while the script lives. Without it, the lease ends after its TTL.\n" +
			"Release it with: lockrun release --key KEY --token TOKEN\n" +
			"lockrun cannot stop your script if the lease is lost. So call lockrun renew before each step that must not happen twice. " +
			"It exits 79 if the lease is gone.\n" +
			"If it gets no lease, acquire exits 75 (held or paused), 76 (already done) or 69 (the store does not answer).",
		Access: Writes, Since: FirstRelease, scope: ofAcquire,
		Options: "result-file", FlagsOnly: "result-file",
		Variants: map[string]Variant{
			"ttl":         {Help: "how long the lease lasts after each renewal. Without `--while-pid`, the script has to end or renew within this time"},
			"result-file": {Help: "write the lease with its token and slot, or why there is none, to this file, as JSON"},
		},
		Check: checkAcquire,
	}

	Renew = &Verb{
		Name: "renew", Needs: "--key KEY --token N",
		Help:   "extend a lease taken with acquire",
		Long:   "It exits 79 if the lease is gone. --ttl takes a duration here, not auto.",
		Access: Writes, Since: FirstRelease, scope: ofHolder,
		Options: "ttl",
		Variants: map[string]Variant{
			"ttl":    {Help: "how long the lease lasts from now on", Default: "as first granted"},
			"record": {Help: recordsHelp},
		},
		Check: checkRenew,
	}

	Release = &Verb{
		Name: "release", Needs: "--key KEY --token N",
		Help:   "release a lease taken with acquire",
		Long:   "Add --status $? so that a failed script is recorded as failed. It exits 79 if the lease was gone.",
		Access: Writes, Since: FirstRelease, scope: ofHolder,
		Options: "status",
		Check:   checkHolder,
	}
)

func checkRun(in *Input) {
	switch {
	case in.shellLine != "" && len(in.Command) > 0:
		in.Reject("-c takes the whole line as one argument, and no other command; write -c 'COMMAND ARG...'")
	case in.shellLine == "" && (len(in.Command) == 0 || in.Command[0] == ""):
		in.Reject("no command given; write it last: lockrun --key KEY -- COMMAND")
	case in.Key == "":
		in.Reject(noKey)
	case in.shellLine != "":
		in.Command = []string{shellOf(in.s.env), "-c", in.shellLine}
	}
}

// shellOf returns $SHELL, unless that is the mark of an account without a login. systemd's User= passes it on.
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
		in.Reject("--heartbeat needs --while-pid, or nothing renews the lease")
	}
}

func checkHolder(in *Input) {
	switch {
	case in.Key == "":
		in.Reject(noKey)
	case !in.Given("token"):
		in.Reject("no token given; write --token and the number that lockrun acquire printed")
	}
}

func checkRenew(in *Input) {
	checkHolder(in)

	if !in.Given("ttl") {
		in.TTL = 0
	} else if in.TTL == 0 && in.Flagged("ttl") { // in a file or variable, auto is meant for acquire
		in.Reject("--ttl auto is for new leases; leave it out to renew for as long as before")
	}
}
