package messages

import (
	"fmt"
	"os"
	"path"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellline"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
	"github.com/lockrun/lockrun/internal/ui"
)

// warnOfOutputUse warns about a line such as "lockrun -- dump | gzip >backup", whose shell empties
// the backup although the job was skipped. The line may be harmless, so the warning appears only
// once a month, and only such a line costs a store request.
func (l *Listener) warnOfOutputUse() {
	if l.Cfg.Quiet || l.run.Spec.Script || l.run.Behind() { // a run that is behind continues with the next tick
		return
	}

	variable := func(name string) string { return config.Variable(l.Env, name) }
	isLockrun := func(word string) bool { return path.Base(word) == "lockrun" || word == os.Args[0] }

	use, found := shellscript.UseOfOutput(shellline.OfParent(), variable, isLockrun)
	if !found || l.errorsJoinOutput() || !l.run.FirstToWarn(time.Now().UTC().Format("output 2006-01")) {
		return
	}

	harm := "empties " + ui.Quoted(use.File)
	if use.Program != "" {
		harm = fmt.Sprintf("runs %s with empty input", ui.Quoted(use.Program))
	}

	remedy := "pass the job and its redirection to lockrun with -c '...'"
	if use.Piped {
		remedy = "pass the whole pipeline to lockrun with -c '...'; " + shellscript.PipelineCaution
	}

	l.UI.Warn("this run of %q was skipped, but its shell line still %s, outside the lock (reported once a month); %s", l.Cfg.Key, harm, remedy)
}

// errorsJoinOutput reports whether stdout and stderr are one file, as after 2>/dev/stdout. A warning
// would then become the job's output.
func (l *Listener) errorsJoinOutput() bool {
	out, errOut := l.Out.Stat()
	errs, errErrs := l.Err.Stat()
	return errOut == nil && errErrs == nil && os.SameFile(out, errs)
}
