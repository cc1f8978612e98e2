package invocation

import (
	"os"
	"sync"
	"syscall"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/report/observe"
)

// resultMode remembers the permissions of the --result-file while that file is removed.
type resultMode struct {
	model os.FileInfo // gives the next result file its permissions; may be nil
}

// newFileMode returns the permissions of a new result file. The only portable way to read the umask
// changes it briefly, so call newFileMode first before any process can be started.
var newFileMode = sync.OnceValue(func() os.FileMode {
	umask := syscall.Umask(0o077)
	syscall.Umask(umask)
	return 0o644 &^ os.FileMode(umask)
})

// note considers a file that the run has removed as the new model. Another run that found no file,
// such as a skip, writes one with the default permissions, which must not replace the user's
// choice. Only other permissions that are stricter than the model's do so.
func (m *resultMode) note(removed os.FileInfo) {
	usual := newFileMode()
	if removed == nil || int(removed.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
		return
	}

	mode := removed.Mode().Perm()
	if m.model == nil || (mode != usual && mode&^m.model.Mode() == 0) {
		m.model = removed
	}
}

// RemoveResult removes an earlier --result-file, which would pass for this run's result if lockrun
// were killed.
func (inv *Invocation) RemoveResult() {
	if inv.Cfg.ResultFile != "" {
		inv.result.note(observe.RemoveResult(inv.Cfg.ResultFile))
	}
}

// WriteResult writes the --result-file, if one is configured.
func (inv *Invocation) WriteResult(rec backends.Record, code int, message string) {
	if inv.Cfg.ResultFile == "" {
		return
	}

	// The new file would inherit the permissions of a file that another run has written meanwhile.
	current, err := os.Lstat(inv.Cfg.ResultFile)
	if err == nil && inv.result.model != nil && current.Mode() != inv.result.model.Mode() {
		inv.RemoveResult()
	}

	if err := observe.WriteResult(inv.Cfg.ResultFile, inv.result.model, rec, code, message); err != nil {
		inv.UI.Warn("cannot write the result file: %v", err)
	}
}
