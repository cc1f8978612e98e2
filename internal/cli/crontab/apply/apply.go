// Package apply implements "lockrun crontab --apply". It converts a source file, checks the result
// against this host and its stores, passes the gate, installs the crontab, and makes each job's
// store expect its schedule and remember its move.
//
// A check adds objections to the gate, and prints nothing. Only the gate decides whether they stop
// the installation, and whether to advise --force.
package apply

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

// application is one run of --apply.
type application struct {
	inv  *invocation.Invocation
	o    crontab.Options
	gate gate

	next     string      // the converted crontab
	warnings []objection // of the conversion, until check adds them to the gate

	now    time.Time      // when the crontabs were compared
	silent []config.Store // for which --apply has already waited a whole --backend-timeout

	jobs         []certainJob // nil unless this host's cron will run the crontab
	missingFiles []string     // the SQLite files whose absence keeps a line from being one of jobs

	// By the line of one of jobs; see previewMoves.
	skips        map[int]*skip
	newLineMoves map[int]core.Move
}

// Run converts a source file, lists the changes, and installs the result. With --system but no
// --to, it prints the result instead of installing it.
func Run(inv *invocation.Invocation, source string, o crontab.Options) error {
	o.ForThisHost, o.NeedsUsers, o.Source = true, inv.Cfg.To != "", source

	next, findings := crontab.Wrap(source, o)
	a := &application{inv: inv, o: o, gate: gate{ui: inv.UI, forced: inv.Cfg.Force}, next: next}

	// Mere warnings come later, because they do not matter if the destination is wrong.
	objections := objectionsOf(findings, "if your cron accepts this crontab anyway")
	if worstOf(objections) >= crontab.Risk {
		a.gate.add(objections...)
	} else {
		a.warnings = objections
	}

	switch {
	case next == "":
		return a.gate.decide()
	case a.onlyPrints():
		return a.printSystemCrontab()
	}

	place, err := a.place()
	if err != nil {
		return a.fail("%v; omit --apply and install the printed crontab yourself", err)
	}
	return a.install(place)
}

// onlyPrints reports whether the crontab's destination is unknown.
func (a *application) onlyPrints() bool { return a.inv.Cfg.System && a.inv.Cfg.To == "" }

func (a *application) place() (installed.Place, error) {
	if a.inv.Cfg.To == "" {
		return installed.FindProgram(a.inv.Env)
	}

	path, err := filepath.Abs(a.inv.Cfg.To)
	file := installed.CronOf(a.o.Host).File(path, a.inv.Env)
	file.Source = sourceOf(a.inv)

	return file, err
}

func (a *application) install(place installed.Place) error {
	if !a.inv.Cfg.Print {
		unlock, err := installed.Lock(a.inv.Env)
		if err != nil {
			return a.fail("nothing was changed: %v", err)
		}
		defer unlock()
	}

	old, err := place.Read()
	switch {
	case errors.Is(err, installed.ErrIgnored):
		return a.fail("nothing was changed: %v; choose another location", err)
	case err != nil:
		return a.fail("cannot read the installed crontab, so nothing was changed: %v", err)
	}

	target, isFile := place.(installed.File)
	if isFile {
		if err := a.checkTarget(target, old); err != nil {
			return err
		}
	}
	if crontab.HasJobs(old.Text) && !crontab.HasJobs(a.next) {
		if err := a.gate.end("the file contains no jobs, so nothing was changed; to remove all jobs, add --force"); err != nil {
			return err
		}
	}

	changes, findings := a.compare(old)
	if isRun := !isFile || (target.IsRead() && target.WouldBeTrusted()); isRun {
		a.jobs, a.missingFiles = a.certainJobs(old, changes)
		a.previewMoves()
	}

	a.check(old, changes, findings)
	if err := a.gate.decide(); err != nil {
		return err
	}
	unrecorded, err := a.recordSkips()
	if err != nil {
		return err
	}
	a.announceMoves()

	same := old.Text == a.next && !old.Ignored
	if err := a.inv.Print(a.listOf(changes, same)); err != nil || a.inv.Cfg.Print {
		return err
	}

	if !same {
		err = a.replace(place, old)
	}
	if err == nil {
		a.expectJobs(unrecorded)
	}
	return err
}

func (a *application) replace(place installed.Place, old installed.Crontab) error {
	copied, err := place.Replace(old, a.next)
	switch {
	case err != nil:
		return a.fail("%v", err)
	case copied == "":
		a.inv.UI.Announce("installed")
	default:
		a.inv.UI.Announce("installed; the old crontab is in %s", copied)
	}

	for _, path := range a.missingFiles {
		a.inv.UI.Announce("the SQLite file %s does not exist yet, so lockrun check and the web page will know each job only after its first run", path)
		a.inv.UI.Flush()
	}
	return nil
}

// fail reports an error that --force cannot override, unless the crontab is refused already.
func (a *application) fail(format string, args ...any) error {
	if err := a.gate.decide(); err != nil {
		return err
	}

	a.inv.UI.Err(format, args...)
	return invocation.ErrFailed
}

// notice returns a remark that is printed without "warning:".
func (a *application) notice(format string, args ...any) objection {
	return objection{Finding: crontab.Finding{Text: fmt.Sprintf(format, args...)}, print: a.inv.UI.Announce}
}
