package installed

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// write creates a file and its directory, and sets mode regardless of the umask.
func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	testutil.Check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	testutil.WriteFile(t, path, text, mode)
	testutil.Check(t, os.Chmod(path, mode))
}

// hostWith returns a Cron whose root directory contains files, given as alternating names and
// contents.
func hostWith(t *testing.T, kind crontab.Cron, system string, files ...string) Cron {
	c := Cron{Kind: kind, OS: system, Root: t.TempDir()}
	for i := 0; i < len(files); i += 2 {
		write(t, c.path(files[i]), files[i+1], 0o644)
	}
	return c
}

// runAsDaemon runs command as the user "daemon" with its output redirected to a file, and returns
// that output.
func runAsDaemon(t *testing.T, c Cron, command string) (printed string, code int, _ error) {
	account, err := AccountOf("daemon", nil)
	testutil.Check(t, err)
	if os.Getuid() != 0 {
		if account.Usable() {
			t.Error("another user's account is usable without root")
		}
		t.Skip("requires root")
	}

	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	testutil.Check(t, err)
	defer out.Close()

	vars := c.Variables(account, Crontab{}, map[string]string{"HOME": "/nonexistent"}, nil)
	code, err = Job{Cron: c, Account: account, Variables: vars, Command: command}.Run(out, out)

	text, _ := os.ReadFile(out.Name())
	return string(text), code, err
}

func TestRunAsAnotherUser(t *testing.T) {
	const command = `echo $(id -un) $(id -Gn) $LOGNAME $PWD; exit 3`

	if printed, code, err := runAsDaemon(t, hostWith(t, crontab.Vixie, "linux"), command); code != 3 || printed != "daemon daemon daemon /\n" {
		t.Errorf("got %d, %v, %q", code, err, printed)
	}
	if printed, _, err := runAsDaemon(t, hostWith(t, crontab.Cronie, "linux"), command); err == nil || printed != "" {
		t.Errorf("got %v, %q, want an error under cronie for a missing home directory", err, printed)
	}
}

func TestAnotherUsersJobGetsOnlyPipes(t *testing.T) {
	// Without O_CLOEXEC, child processes inherit the descriptor, as after a shell's 9<file.
	private, err := syscall.Open(os.Args[0], syscall.O_RDONLY, 0)
	testutil.Check(t, err)
	defer syscall.Close(private)

	command := fmt.Sprintf(`test -p /dev/fd/1 && test -p /dev/fd/2 && ! test -e /dev/fd/%d && seq 100000`, private)
	if printed, code, err := runAsDaemon(t, hostWith(t, crontab.Vixie, "linux"), command); code != 0 || strings.Count(printed, "\n") != 100000 {
		t.Errorf("got %d, %v, %d bytes", code, err, len(printed))
	}
}

func TestRunDoesNotWaitForBackgroundProcesses(t *testing.T) {
	printed, _, err := runAsDaemon(t, hostWith(t, crontab.Vixie, "linux"), "sleep 3000 & echo $!")
	testutil.Check(t, err)

	pid, err := strconv.Atoi(strings.TrimSpace(printed))
	testutil.Check(t, err)
	testutil.Check(t, syscall.Kill(pid, syscall.SIGKILL))
}

// The test has no directory service, so a fake id(1) reports a group that is not in /etc/group.
func TestGroupsOfADirectoryService(t *testing.T) {
	cron := hostWith(t, crontab.Vixie, "linux")
	write(t, cron.path(crontab.IDProgram), "#!/bin/sh\necho 1 54321\n", 0o755)

	if printed, _, err := runAsDaemon(t, cron, "id -G"); !strings.HasSuffix(printed, " 54321\n") {
		t.Errorf("got %q, %v", printed, err)
	}
}
