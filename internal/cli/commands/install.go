package commands

import (
	"cmp"
	"io"
	"os"
	"path/filepath"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/ui"
)

var installRow = &config.Command{
	Name: "install", Args: "DIR", MinArgs: 1, MaxArgs: 1, PlainArgs: true, MayBeProgram: true,
	Help: "copy the lockrun binary to DIR/lockrun",
	Long: "install needs neither a shell nor cp, so an init container can use it to add lockrun to a pod.\n" +
		"It creates DIR and atomically replaces any existing copy, even one that is running.",

	Check: checkInstall,
}

func checkInstall(in *config.Input) {
	if len(in.Keys) == 1 && in.Keys[0] == "" {
		in.Reject("the directory name is empty; usage: lockrun install DIR")
	}
}

// doInstall copies the running executable into a directory.
func doInstall(inv *invocation.Invocation) error {
	program, err := openProgram()
	if err != nil {
		inv.UI.Err("cannot read the lockrun binary: %v; make the file readable", ui.Cause(err))
		return invocation.ErrFailed
	}
	defer program.Close()

	target := filepath.Join(inv.Cfg.Keys[0], "lockrun")
	if info, err := os.Lstat(target); err == nil && info.IsDir() {
		inv.UI.Err("cannot install %s: it is a directory; choose another DIR", ui.Quoted(target))
		return invocation.ErrFailed
	}

	if err := writeProgram(target, program); err != nil {
		inv.UI.Err("cannot install %s: %v; choose a directory that this user can write to", ui.Quoted(target), ui.Cause(err))
		return invocation.ErrFailed
	}

	inv.UI.Info("installed %s", ui.Quoted(target))
	return nil
}

func openProgram() (*os.File, error) {
	path, err := process.Executable()
	if err != nil {
		return nil, err
	}
	return os.Open(path)
}

// writeProgram replaces target atomically. The file mode ignores the umask, because a pod's
// containers may run as different users.
func writeProgram(target string, program io.Reader) error {
	dir := filepath.Dir(target)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	part, err := os.CreateTemp(dir, ".lockrun-")
	if err != nil {
		return err
	}
	defer os.Remove(part.Name()) // no effect after a successful rename

	_, err = io.Copy(part, program)
	if err := cmp.Or(err, part.Chmod(0o755), part.Sync(), part.Close()); err != nil {
		return err
	}

	return os.Rename(part.Name(), target)
}
