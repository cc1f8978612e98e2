// Package sandbox isolates tests that start lockrun from the developer's configuration and
// programs.
//
// lockrun reads environment variables and config files, and executes the commands that they name.
// Tests therefore use a binary that ignores the system config file ([Build]), a PATH with only
// approved programs ([Path]), and an environment without the caller's settings ([Run]). Each test
// must still set its own home directory and store, because root's default store is the system-wide
// one regardless of HOME.
//
// In CI, scripts/canary fails any test that escapes this isolation.
package sandbox

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// programs lists everything on the PATH of a test's jobs and scripts. Do not add a program that
// modifies the host or the user's account by default, such as crontab, sendmail or systemctl. A
// test that needs such a program must write a stub.
const programs = `
	[ awk base64 basename cat chgrp chmod chown chroot cksum cmp comm cp cut date dd diff dirname du echo env expr false
	find getconf getent grep gzip head hostname id install kill ln ls md5sum mkdir mkfifo mktemp mv nice nohup od paste
	printenv printf pwd readlink realpath rm rmdir sed seq sha256sum sleep sort stat stty tac tail tar tee test timeout
	touch tr true truncate tty uname uniq wc whoami xargs yes

	bash busybox dash fish sh zsh

	flock ionice mount nsenter pgrep prlimit ps script setpriv setsid strace su umount unshare

	act ansible-playbook curl git kubectl logger make node perl promtool python3 redis-cli redis-server socat sqlite3
	systemd-analyze systemd-notify`

// pathDir contains symlinks to the approved programs.
var pathDir string

// settings matches the variables that would change what lockrun does, or where it writes.
var settings = regexp.MustCompile(`^(LOCKRUN_|XDG_(CONFIG|STATE|DATA)_HOME$|OTEL_|TRACEPARENT$|PG[A-Z]+$|MYSQL_|SENDMAIL$|GOGC$)`)

// Run runs a package's tests without the caller's settings and cloud credentials. Call it from
// TestMain with m.Run.
func Run(tests func() int) (code int) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); settings.MatchString(name) {
			os.Unsetenv(name)
		}
	}

	err := linkPrograms()
	defer os.RemoveAll(pathDir)
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot create the tests' PATH directory:", err)
		return 1
	}

	return testserver.WithoutClouds(tests)
}

// Path returns the PATH for lockrun and its jobs. It is valid during [Run].
func Path() string { return pathDir }

func linkPrograms() (err error) {
	pathDir, err = os.MkdirTemp("", "lockrun-path")
	if err != nil {
		return err
	}

	failures := []error{os.Chmod(pathDir, 0o755)} // some tests run as other users
	for name := range strings.FieldsSeq(programs) {
		if path, err := exec.LookPath(name); err == nil {
			failures = append(failures, os.Symlink(path, filepath.Join(pathDir, name)))
		}
	}
	return errors.Join(failures...)
}
