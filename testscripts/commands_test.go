package testscripts

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// eventually polls cond and reports whether it became true within limit.
func eventually(limit time.Duration, cond func() bool) bool {
	for start := time.Now(); !cond(); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > limit {
			return false
		}
	}
	return true
}

// poll waits until cond is true, and fails the script with the message what on timeout.
func poll(ts *testscript.TestScript, within time.Duration, what string, cond func() bool) {
	if !eventually(within, cond) {
		ts.Fatalf("after %v: %s", within, what)
	}
}

func duration(ts *testscript.TestScript, s string) time.Duration {
	d, err := time.ParseDuration(s)
	ts.Check(err)
	return d
}

func cmdExits(ts *testscript.TestScript, args []string) {
	got := strconv.Itoa(codeOf(ts, ts.Exec(args[1], args[2:]...)))
	if !slices.Contains(strings.Split(args[0], ","), got) {
		ts.Fatalf("%s exited with %s, want %s", args[1], got, args[0])
	}
}

// fill replaces {} with n in each argument.
func fill(args []string, n int) []string {
	filled := make([]string, len(args))
	for i, a := range args {
		filled[i] = strings.ReplaceAll(a, "{}", strconv.Itoa(n))
	}
	return filled
}

func cmdMany(ts *testscript.TestScript, args []string) {
	cut := slices.Index(args, "--")
	n, err := strconv.Atoi(args[0])
	ts.Check(err)
	want := map[int]int{}
	for _, w := range args[1:cut] {
		var code, count int
		_, err := fmt.Sscanf(w, "%d=%d", &code, &count)
		ts.Check(err)
		want[code] = count
	}
	got, messages := runConcurrently(ts, n, args[cut+1:])
	if fmt.Sprint(got) != fmt.Sprint(want) {
		ts.Fatalf("exit code counts: got %v, want %v; output: %s", got, want, messages)
	}
}

// runConcurrently starts n copies of a command simultaneously. It returns the count of each exit
// code, and the combined output.
func runConcurrently(ts *testscript.TestScript, n int, args []string) (map[int]int, string) {
	env := environ(ts)
	var all sync.WaitGroup
	barrier := make(chan struct{})
	errs, outs := make([]error, n), make([]bytes.Buffer, n)
	for i := range n {
		cmd := command(ts, env, fill(args, i+1))
		cmd.Stdout, cmd.Stderr = &outs[i], &outs[i]
		all.Go(func() { <-barrier; errs[i] = cmd.Run() })
	}
	close(barrier)
	all.Wait()
	got, messages := map[int]int{}, ""
	for i := range n {
		got[codeOf(ts, errs[i])]++
		messages += outs[i].String()
	}
	return got, messages
}

func cmdUntil(ts *testscript.TestScript, args []string) {
	poll(ts, waitLimit, "the command has not succeeded", func() bool { return codeOf(ts, ts.Exec(args[0], args[1:]...)) == 0 })
}

func cmdWaitfor(ts *testscript.TestScript, args []string) {
	re := regexp.MustCompile("")
	if len(args) == 2 {
		re = regexp.MustCompile("(?m)" + args[1])
	}
	file := ts.MkAbs(args[0])
	poll(ts, waitLimit, file+" does not exist or does not match", func() bool {
		text, err := os.ReadFile(file)
		return err == nil && re.Match(text)
	})
}

func cmdStamp(ts *testscript.TestScript, args []string) {
	ts.Setenv(args[0]+"_stamp", boottime.Now().String())
}

func cmdElapsed(ts *testscript.TestScript, args []string) {
	took := boottime.Now() - duration(ts, ts.Getenv(args[0]+"_stamp"))
	if least, most := duration(ts, args[1]), duration(ts, args[2]); took < least || took > most {
		ts.Fatalf("%v have passed since %s, want %v to %v", took, args[0], least, most)
	}
}

func cmdJSON(ts *testscript.TestScript, args []string) {
	line, _, _ := strings.Cut(ts.ReadFile(args[0]), "\n")
	fields := map[string]any{}
	d := json.NewDecoder(strings.NewReader(line))
	d.UseNumber()
	if err := d.Decode(&fields); err != nil {
		ts.Fatalf("%s: %v in %q", args[0], err, line)
	}
	for _, a := range args[1:] {
		name, want, _ := strings.Cut(a, "=")
		got, ok := fields[name]
		if !ok {
			ts.Fatalf("there is no field %q in %s", name, line)
		}
		if !matches(got, want) {
			ts.Fatalf("%s is %v, want %s, in %s", name, got, want, line)
		}
	}
}

// matches reports whether a JSON value matches want: "null", "*" (not null), ">N" or a literal.
func matches(got any, want string) bool {
	more, isMore := strings.CutPrefix(want, ">")
	switch {
	case want == "null":
		return got == nil
	case want == "*":
		return got != nil
	case isMore:
		n, err := strconv.ParseFloat(fmt.Sprint(got), 64)
		least, err2 := strconv.ParseFloat(more, 64)
		return err == nil && err2 == nil && n > least
	}
	return got != nil && fmt.Sprint(got) == want
}
