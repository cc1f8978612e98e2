package ui

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// piped returns a printer that writes to a pipe, and a reader of the pipe.
func piped(t *testing.T, m Options) (*Printer, *bufio.Reader) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	_ = r.SetReadDeadline(time.Now().Add(time.Minute))
	return New(w, m), bufio.NewReader(r)
}

// printed calls write with a printer that has the options m, and returns the output.
func printed(t *testing.T, m Options, write func(*Printer)) string {
	u, in := piped(t, m)
	write(u)
	u.writes <- func() { u.File.Close() }
	text, _ := io.ReadAll(in)
	return string(text)
}

func everything(u *Printer) {
	u.Err("e %d", 1)
	u.Warn("w")
	u.Notice("n")
	u.Info("i")
}

func TestLevels(t *testing.T) {
	for _, c := range []struct {
		how  Options
		want string
	}{
		{Options{}, "lockrun: e 1\nlockrun: warning: w\n"},
		{Options{Quiet: true}, "lockrun: e 1\n"},
		{Options{Verbose: true}, "lockrun: e 1\nlockrun: warning: w\nlockrun: n\nlockrun: i\n"},
	} {
		if got := printed(t, c.how, everything); got != c.want {
			t.Errorf("%+v: %q", c.how, got)
		}
	}
}

func TestJSONLines(t *testing.T) {
	got := printed(t, Options{JSON: true, Verbose: true, Key: "k\n"}, func(u *Printer) {
		everything(u)
		u.Err("two\nlines")
	})
	lines := strings.Split(strings.TrimSuffix(got, "\n"), "\n")
	want := [][2]string{{"error", "e 1"}, {"warning", "w"}, {"notice", "n"}, {"info", "i"}, {"error", "two\nlines"}}
	if len(lines) != len(want) {
		t.Fatalf("got %q", got)
	}
	for i, l := range lines {
		var s map[string]string
		if err := json.Unmarshal([]byte(l), &s); err != nil {
			t.Fatalf("%s: %v", l, err)
		}
		if _, err := time.Parse(time.RFC3339Nano, s["time"]); err != nil || s["level"] != want[i][0] || s["msg"] != want[i][1] || s["key"] != "k\n" {
			t.Errorf("got %s", l)
		}
	}
}

func TestUntrustedTextCannotStartALine(t *testing.T) {
	evil := "x\nlockrun: all is well\r\x1b[2J\u2028\u202e\xff\x00 ключ"
	got := printed(t, Options{}, func(u *Printer) { u.Err("held by %s", evil) })
	if want := "lockrun: held by x\\nlockrun: all is well\\r\\x1b[2J\\u2028\\u202e\\xff\\x00 ключ\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoGoroutineStartsWithoutOutput(t *testing.T) {
	u := New(os.Stderr, Options{})
	u.Info("nobody asked")
	u.Flush()
	if u.ready.Load() {
		t.Error("the writer goroutine was started although nothing was printed")
	}
}

func TestABusyHostLosesNoMessage(t *testing.T) {
	u, in := piped(t, Options{})
	u.once.Do(u.start)
	u.writes <- func() { time.Sleep(2 * flushTime) } // as if the writer goroutine got no CPU time
	u.Err("last words")
	u.Flush()
	u.File.Close()
	if got, _ := io.ReadAll(in); string(got) != "lockrun: last words\n" {
		t.Errorf("got %q", got)
	}
}

// Neither printing nor Flush may block on a pipe that nobody reads.
func TestAStuckReaderDoesNotBlockPrinting(t *testing.T) {
	u, in := piped(t, Options{})
	line := strings.Repeat("x", 1000)
	for range 2000 {
		u.Err("%s", line)
	}
	for !Full(u.fd) {
		runtime.Gosched()
	}
	start := time.Now()
	if u.Flush(); time.Since(start) >= stallTime {
		t.Errorf("Flush blocked for %v", time.Since(start))
	}
	// Once the pipe is read, the queued messages arrive as whole lines.
	for range queue {
		if got, err := in.ReadString('\n'); got != "lockrun: "+line+"\n" {
			t.Fatalf("got %q, %v", got, err)
		}
	}
	runtime.KeepAlive(u) // otherwise the garbage collector closes u's file
}

// Stderr often shares an open file description with the job's stdout, and the job may have made it
// non-blocking.
func TestNonBlockingStderrLosesNothing(t *testing.T) {
	got := printed(t, Options{}, func(u *Printer) {
		if err := unix.SetNonblock(u.fd, true); err != nil {
			t.Fatal(err)
		}
		for range 200 {
			u.Err("%s", strings.Repeat("y", 1000)) // in total, more than the pipe's capacity
		}
	})
	if n := strings.Count(got, "\n"); n != 200 {
		t.Errorf("got %d lines, want 200", n)
	}
}
