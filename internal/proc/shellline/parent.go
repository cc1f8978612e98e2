package shellline

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// OfParent returns the command line that lockrun's parent is running, if the parent is a shell that
// was started with -c, as by cron. Otherwise, or without /proc, it returns "".
func OfParent() string {
	if !proctable.Available() {
		return ""
	}

	args := proctable.Process{PID: os.Getppid()}.Arguments()
	flag := slices.IndexFunc(args, shellscript.IsLineFlag)
	if flag < 1 || flag == len(args)-1 || !slices.Contains(posixShells, filepath.Base(args[0])) {
		return ""
	}
	return args[flag+1]
}
