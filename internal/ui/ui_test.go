package ui

import (
	"bufio"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// heard is what a voice with this configuration writes into a file.
func heard(t *testing.T, m Manner, speak func(*Voice)) string {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "err"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	u := New(f, m)
	speak(u)
	u.Flush()
	text, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func everything(u *Voice) {
	u.Err("e %d", 1)
	u.Warn("w")
	u.Notice("n")
	u.Info("i")
}

func TestLevels(t *testing.T) {
	for _, c := range []struct {
		how  Manner
		want string
	}{
		{Manner{}, "lockrun: e 1\nlockrun: warning: w\n"},
		{Manner{Quiet: true}, "lockrun: e 1\n"},
		{Manner{Verbose: true}, "lockrun: e 1\nlockrun: warning: w\nlockrun: n\nlockrun: i\n"},
	} {
		if got := heard(t, c.how, everything); got != c.want {
			t.Errorf("%+v: %q", c.how, got)
		}
	}
}

func TestNoticesAreForATerminal(t *testing.T) {
	master, slave, err := pty.Open()
	if err != nil {
		t.Skip(err)
	}
	defer master.Close()
	defer slave.Close()
	u := New(slave, Manner{})
	everything(u)
	u.Flush()
	var got []string
	for in := bufio.NewScanner(master); len(got) < 3 && in.Scan(); {
		got = append(got, in.Text())
	}
	if strings.Join(got, "|") != "lockrun: e 1|lockrun: warning: w|lockrun: n" {
		t.Errorf("got %q", got)
	}
}

func TestJSONLines(t *testing.T) {
	got := heard(t, Manner{JSON: true, Verbose: true, Key: "k\n"}, func(u *Voice) {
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
	got := heard(t, Manner{}, func(u *Voice) { u.Err("held by %s", evil) })
	if want := "lockrun: held by x\\nlockrun: all is well\\r\\x1b[2J\\u2028\\u202e\\xff\\x00 ключ\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSilenceStartsNothing(t *testing.T) {
	before := runtime.NumGoroutine()
	u := New(os.Stderr, Manner{})
	u.Info("nobody asked")
	u.Flush()
	if runtime.NumGoroutine() != before || u.ready.Load() {
		t.Error("a goroutine was started for nothing")
	}
}

// A pipe that nobody empties: speaking goes on at once, and the flush gives up soon.
func TestReaderThatIsStuck(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	u := New(w, Manner{})
	start := time.Now()
	for range 20_000 {
		u.Err("%s", strings.Repeat("x", 100))
	}
	spoken := time.Since(start)
	u.Flush()
	if took := time.Since(start); spoken > 5*time.Second || took > 10*time.Second {
		t.Errorf("speaking took %v, with the flush %v", spoken, took)
	}
	// Once somebody reads, what was kept arrives in whole lines.
	line := "lockrun: " + strings.Repeat("x", 100)
	in := bufio.NewScanner(r)
	for range queue {
		if !in.Scan() || in.Text() != line {
			t.Fatalf("got %q, %v", in.Text(), in.Err())
		}
	}
}

// Stderr is often one open file with the job's stdout, and a job may have made it non-blocking.
func TestNonBlockingStderrLosesNothing(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	u := New(w, Manner{})
	if err := unix.SetNonblock(u.fd, true); err != nil {
		t.Fatal(err)
	}
	const lines = 200
	long := strings.Repeat("y", 1000) // more than a pipe holds in all
	for range lines {
		u.Err("%s", long)
	}
	got := make(chan int)
	go func() {
		n := 0
		for in := bufio.NewScanner(r); n < lines && in.Scan(); n++ {
		}
		got <- n
	}()
	select {
	case n := <-got:
		if n != lines {
			t.Errorf("%d lines arrived", n)
		}
	case <-time.After(30 * time.Second):
		t.Error("the lines did not arrive")
	}
}
