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

// announced has the reasons that this process has named.
var announced sync.Map

// AnnounceSkip tells the person who runs go test why tests are skipped, once for each reason.
//
// Without -v, go test drops all that a passing package prints, so a skipped store would look like a tested one. That is why this
// writes to the stderr of the go command itself.
func AnnounceSkip(why string) {
	if !testing.Testing() || testing.Verbose() {
		return
	}
	if _, again := announced.LoadOrStore(why, true); again {
		return
	}

	// A pipe whose reader has left would block the open.
	stderr, err := os.OpenFile(stderrOfGo(), os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return
	}
	defer stderr.Close()

	fmt.Fprintf(stderr, "skip\t%s\t%s\n", strings.TrimSuffix(filepath.Base(os.Args[0]), ".test"), why)
}

// stderrOfGo returns the path of the pipe or terminal on which the go command reports, or "". A file will not do, because go
// would write over what is added to it.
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
