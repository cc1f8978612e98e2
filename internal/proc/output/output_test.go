package output

import (
	"bufio"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/ui"
)

func needLinux(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
}

func open(t *testing.T, path string, flags int) *os.File {
	f := testutil.Must(os.OpenFile(path, flags, 0o600))
	t.Cleanup(func() { f.Close() })
	return f
}

func TestWhatIsReadBackFromAFile(t *testing.T) {
	needLinux(t)
	const appends = os.O_WRONLY | os.O_APPEND

	// The first character of each step selects an action: "1" and "2" write to the job's stdout and
	// stderr, "+" appends as another program, and ">" truncates and writes as another program.
	for name, c := range map[string]struct {
		flags       int
		steps, want string
	}{
		"a log":                             {appends, "1one 2two", "onetwo"},
		"only the end":                      {appends, "1abcdefghij 2klmnop", "efghijklmnop"},
		"a log that others append to later": {appends, "1one 2two +theirs", "onetwo"},
		"a log that only others write":      {appends, "+theirs", ""},
		"a log that is rotated":             {appends, "1one > 2two", "two"},
		"a file that is overwritten":        {os.O_WRONLY, "1one", "one"},
		"a file that is open for reading":   {os.O_RDWR | os.O_TRUNC, "1one", "one"},
		"a write to /dev/stderr":            {os.O_RDWR | os.O_TRUNC, "1first >oops", "oops"},
		"only a write to /dev/stderr":       {os.O_RDWR | os.O_TRUNC, ">oops", "oops"},
		"a file that the job leaves alone":  {os.O_WRONLY, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			testutil.Must(open(t, path, appends|os.O_CREATE).WriteString("the runs before this one\n"))
			out, errs := open(t, path, c.flags), open(t, path, c.flags)

			var tail Tail
			if stdout, stderr := tail.Capture(12, out, errs, ui.New(nil, ui.Options{})); stdout != out || stderr != errs {
				t.Fatal("the job does not get the file itself")
			}

			for step := range strings.FieldsSeq(c.steps) {
				writer := map[byte]*os.File{'1': out, '2': errs, '+': open(t, path, appends)}[step[0]]
				if writer == nil {
					writer = open(t, path, os.O_WRONLY|os.O_TRUNC)
				}
				testutil.Must(writer.WriteString(step[1:]))
			}

			tail.Collect()
			if got := tail.String(); got != c.want {
				t.Errorf("kept %q, want %q", got, c.want)
			}
		})
	}
}

// relayed sets up a Relay whose destination is a pipe. Data written to writer, which stands in for
// the command's stdout, can be read from reader.
func relayed(t *testing.T) (reader, writer *os.File, finish func()) {
	reader, to, _ := os.Pipe()
	t.Cleanup(func() { reader.Close() })

	w, end, err := Relay(to)
	if err != nil {
		t.Fatal(err)
	}

	writer = open(t, "/proc/self/fd/"+strconv.Itoa(ui.FdOf(w)), os.O_WRONLY)
	return reader, writer, func() {
		end()
		to.Close()
	}
}

// A job must get SIGPIPE on its first write after the reader has closed the pipe. If the job prints
// rarely, the second write could be much later.
func TestClosedReaderIsDetectedWithoutAWrite(t *testing.T) {
	needLinux(t)
	reader, writer, finish := relayed(t)
	defer finish()

	reader.Close()
	testutil.Await(t, "the pipe is closed", outletOf(ui.FdOf(writer)).rejectsWrites)

	if _, err := writer.WriteString("x"); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("the write ends with %v", err)
	}
}

func copiers() []int {
	return slices.DeleteFunc(proctable.Children(os.Getpid()), func(pid int) bool {
		p, found := proctable.Read(pid)
		return !found || p.Name() != copierName
	})
}

func TestACopierLivesAsLongAsItsWriters(t *testing.T) {
	needLinux(t)

	_, writer, finish := relayed(t)
	writer.Close()
	finish()
	if len(copiers()) > 0 {
		t.Fatal("a copier is running although the job left no writers")
	}

	dir := t.TempDir()
	inherited := testutil.Must(syscall.Open(dir, syscall.O_RDONLY, 0)) // simulates a lock file inherited from lockrun's caller
	defer syscall.Close(inherited)

	reader, writer, finish := relayed(t)
	finish()

	pid := copiers()[0]
	procDir := "/proc/" + strconv.Itoa(pid)
	testutil.Await(t, "the copier closes the caller's files", func() bool {
		held, _ := os.Readlink(procDir + "/fd/" + strconv.Itoa(inherited))
		return held != dir && testutil.Must(os.Readlink(procDir+"/cwd")) == "/"
	})

	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM} {
		syscall.Kill(pid, sig)
	}

	testutil.Must(writer.WriteString("still here\n"))
	if line, err := bufio.NewReader(reader).ReadString('\n'); line != "still here\n" {
		t.Errorf("read %q, %v", line, err)
	}

	writer.Close()
	testutil.Await(t, "the copier exits", func() bool { return len(copiers()) == 0 })
}
