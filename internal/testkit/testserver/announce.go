package testserver

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// announced is the set of skip reasons that this process has already printed.
var announced sync.Map

// AnnounceSkip prints why tests are being skipped, once per reason.
//
// Without -v, go test discards the output of a passing package, so a skipped store would appear to
// have been tested. AnnounceSkip therefore writes directly to the go command's stderr.
func AnnounceSkip(why string) {
	if !testing.Testing() || testing.Verbose() {
		return
	}
	if _, again := announced.LoadOrStore(why, true); again {
		return
	}

	// Without O_NONBLOCK, opening a pipe that has no reader would block.
	stderr, err := os.OpenFile(stderrOfGo(), os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return
	}
	defer stderr.Close()

	fmt.Fprintf(stderr, "skip\t%s\t%s\n", strings.TrimSuffix(filepath.Base(os.Args[0]), ".test"), why)
}

// stderrOfGo returns the path of the parent go command's stderr, or "" if it is unavailable.
// Regular files are excluded, because go would overwrite the text written here.
func stderrOfGo() string {
	parent := fmt.Sprint("/proc/", os.Getppid())
	if program, _ := os.Readlink(parent + "/exe"); filepath.Base(program) != "go" {
		return ""
	}

	if info, err := os.Stat(parent + "/fd/2"); err != nil || info.Mode().IsRegular() {
		return ""
	}
	return parent + "/fd/2"
}
