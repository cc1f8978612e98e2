package commands

import (
	"context"
	"errors"
	"os"
	"regexp"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/schedule"
)

var doneRow = &config.Command{
	Name: "done", Args: "KEY [--run-id ID]", MinArgs: 1, MaxArgs: 1, MayBeProgram: true,
	Help: "mark a tick or run id as succeeded without running it",
	Long: "Use this command when the work was completed but no run recorded a success. All hosts will then skip that tick or run id. " +
		"To undo this, use lockrun forget KEY --run-id ID.\n" +
		"The command also acknowledges the run id's duplicates. Without --run-id, it only acknowledges duplicates of runs that had no run id.\n" +
		"Exits 75 if that run still holds the key, and 1 if the key appears to be mistyped, " +
		"or if no store is selected although the job's crontab line uses only shared stores and the job has not run on the local store.",

	Access:  config.Writes,
	Options: "run-id reason holder", FlagsOnly: "run-id",
	Variants: map[string]config.Variant{
		"run-id": {Help: "the run id, or the time of the tick"},
		"reason": {Help: "reason to record in the history"},
		"holder": {Help: operatorHelp},
	},
}

func doDone(inv *invocation.Invocation) error {
	if inv.Cfg.RunID == "" {
		return withStores(inv, acknowledgeOnly)
	}
	return withStores(inv, markDone)
}

func doneRequest(inv *invocation.Invocation) storeset.DoneRequest {
	host, _ := os.Hostname() // informational only
	return storeset.DoneRequest{Key: inv.Cfg.Keys[0], RunID: inv.Cfg.RunID, Reason: inv.Cfg.Reason,
		By: inv.Operator(), Host: host, PID: os.Getpid()}
}

func acknowledgeOnly(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	found, err := acknowledge(ctx, inv, set, doneRequest(inv))
	if err != nil || found {
		return err
	}

	advise := terminal.AdviserFor(inv.Cfg).Unvalidated() // an optional store may have failed to open
	inv.UI.Err("no run given; add --run-id with the run id or the time of the tick, as shown by %s or %s",
		advise.Command("check"), advise.Command("history"))
	return invocation.ErrUsage
}

func acknowledge(ctx context.Context, inv *invocation.Invocation, set *storeset.Set, r storeset.DoneRequest) (found bool, err error) {
	found, err = set.AcknowledgeDuplicates(ctx, r)
	if found && err == nil {
		inv.UI.Announce("acknowledged the duplicate of %q", r.Key)
	}
	return found, err
}

func markDone(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	key := inv.Cfg.Keys[0]

	// Reject a key that looks mistyped, because the intended run would stay unmarked. Accept any
	// other unused key, because the store may be a new replacement for a lost store.
	unused := unusedKeys(inv)
	if len(unused) > 0 && unused[0].near != "" {
		inv.UI.Err("nothing was marked: %s", unused[0])
		return invocation.ErrFailed
	}

	request := doneRequest(inv)
	marked, err := set.MarkDone(ctx, request)

	if held, isHeld := errors.AsType[*backends.HeldError](err); isHeld {
		inv.UI.Err("cannot mark the run as done, because it has not ended: %v; wait for it%s", held,
			terminal.AdviserFor(inv.Cfg).ThenUnlock("if that host is dead, release the lock first", terminal.LeaseOf(held)))
		return invocation.ErrUnfinished
	}
	if err != nil {
		return err
	}

	if marked.Duplicated {
		request.RunID = marked.RunID
		if _, err := acknowledge(ctx, inv, set, request); err != nil {
			return err
		}
	}

	if marked.Already != nil {
		if !marked.Duplicated {
			inv.UI.Announce("nothing to mark: %v", marked.Already)
		}
		return nil
	}

	inv.UI.Notice("marked run %q of %q as done", marked.RunID, key)
	if len(unused) > 0 {
		inv.UI.Alarm("no job has run with the key %q on %s; the run was marked as done anyway, so check that the key and the store are correct", key, set.Name())
	} else if marked.NeverStarted {
		inv.UI.Warn("run %q of %q has never started, and is now marked as done, so it will not run%s", marked.RunID, key,
			terminal.Then("; if the run id is mistyped, undo the mark", terminal.AdviserFor(inv.Cfg).ForgetRun(key, marked.RunID)))
	}
	warnOfOddTick(inv, marked)
	return nil
}

// timeLike matches common formats for a date or time of day, including the ISO 8601 basic format.
var timeLike = regexp.MustCompile(`^(\d{4}[-/.]\d\d?[-/.]\d\d?($|[ Tt_]\d)|\d{8}T\d{4})|(^| )\d\d?:\d\d`)

// warnOfOddTick warns if the run that was marked may not be the tick that the user meant.
func warnOfOddTick(inv *invocation.Invocation, marked storeset.Marked) {
	key := inv.Cfg.Keys[0]
	at, isTime := schedule.ParseTime(marked.RunID)
	asTick := at.UTC().Format(time.RFC3339)

	switch {
	case marked.Schedule != "" && marked.Ahead:
		inv.UI.Alarm("tick %s of %q is not due yet; because it is marked as done, it will not run at its scheduled time%s", marked.RunID, key,
			terminal.Then("; to undo that", terminal.AdviserFor(inv.Cfg).ForgetRun(key, marked.RunID)))
	case marked.Schedule == "" && isTime && asTick != marked.RunID:
		inv.UI.Alarm("the store has no schedule for %q, so --run-id was treated as plain text, not as a scheduled time; "+
			"if you meant a scheduled run, repeat the command with --run-id %s", key, asTick)
	case marked.NeverStarted && !isTime && timeLike.MatchString(marked.RunID):
		inv.UI.Warn("the run id %q looks like a time, but scheduled runs use a different format, so none of them was marked as done; "+
			"to mark a scheduled run, write its time in UTC as YYYY-MM-DDThh:mm:ssZ", marked.RunID)
	}
}
