package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// waitLimit is the default limit for every wait. The longest wait is for a timer that fires every
// five minutes.
const waitLimit = 8 * time.Minute

// failure is the panic value that aborts a case or the startup of a platform.
type failure struct{ error }

func fail(format string, a ...any) { panic(failure{fmt.Errorf(format, a...)}) }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

// catchFailure calls f, and returns the error if f panics with a failure.
func catchFailure(f func()) (err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case failure:
			err = cause.error
		default:
			panic(cause)
		}
	}()

	f()
	return nil
}

// trial is one run of a case. The names of its hosts and namespaces begin with its id.
type trial struct {
	id string
	*witness

	logs     []func() string // shown after a failure
	cleanups []func()
}

// runCases starts a platform inside its sandbox, and runs its cases concurrently.
func runCases(p platform) (passed bool, err error) {
	if self, _ := os.Executable(); filepath.Dir(self) != programsDir {
		return false, errors.New("-inside is only allowed in the sandbox, because it starts a platform without isolating it")
	}

	trials := map[string]*trial{}
	for i := range p.cases {
		id := fmt.Sprint("t", i)
		trials[id] = &trial{id: id, witness: newWitness()}
	}

	var sawStray atomic.Bool
	err = catchFailure(func() {
		listenForJobs(trials, func(err error) {
			sawStray.Store(true)
			fmt.Printf("FAIL %-12s %v\n", p.name, err)
		})
		startRedis()
		p.start()
	})
	if err != nil {
		return false, fmt.Errorf("%s failed to start: %w\n%s", p.name, err, daemonLogs())
	}

	failures := make([]error, len(p.cases))
	var running sync.WaitGroup
	for i, c := range p.cases {
		running.Go(func() { failures[i] = trials[fmt.Sprint("t", i)].run(p.name, c) })
	}
	running.Wait()

	if p.summary != nil {
		fmt.Print(p.summary())
	}
	return errors.Join(failures...) == nil && !sawStray.Load(), nil
}

func (t *trial) run(platform string, c testCase) error {
	began := time.Now()
	err := catchFailure(func() {
		c.run(t)
		check(t.overlap())
	})

	verdict, details := "ok", ""
	if err != nil {
		verdict, details = "FAIL", indented(err.Error())
		for _, log := range t.logs {
			_ = catchFailure(func() { details += indented(log()) }) // a dead host has no log
		}
	}
	fmt.Printf("%-4s %-12s %s (%s)\n%s", verdict, platform, c.name, time.Since(began).Round(time.Second), details)

	for _, cleanup := range t.cleanups {
		_ = catchFailure(cleanup) // cleanup only frees resources for the other cases
	}
	return err
}

func indented(text string) string {
	return "     " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n     ") + "\n"
}

func startRedis() {
	startDaemon("redis-server", "--bind", nodeAddress, "--protected-mode", "no", "--save", "", "--dir", scratchDir)
	await("Redis is ready", func() bool { return try("redis-cli", "-h", nodeAddress, "ping").output == "PONG\n" })
}

// store returns the URL of a store that only this trial uses.
func (t *trial) store() string { return "redis://" + nodeAddress + ":6379?prefix=" + t.id + ":" }

// lockrun runs a subcommand on the trial's store.
func (t *trial) lockrun(subcommand string, args ...string) result {
	return try(append([]string{"lockrun", subcommand, "-b", t.store(), "--backend-timeout", "1m"}, args...)...)
}

func (t *trial) isFree(key string) bool { return t.lockrun("status", key).code == 1 }

// history returns one line of JSON for each run of key that has one of the comma-separated
// outcomes, newest first.
func (t *trial) history(key, outcomes string) string {
	return t.lockrun("history", "--json", "--outcome", outcomes, key).must()
}

// await polls until happened returns true, and fails the case after waitLimit.
func await(what string, happened func() bool) { awaitWithin(waitLimit, what, happened) }

func awaitWithin(limit time.Duration, what string, happened func() bool) {
	deadline := time.Now().Add(limit)

	for !happened() {
		if time.Now().After(deadline) {
			fail("timed out after %s waiting until %s", limit, what)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func wantText(text, part string) {
	if !strings.Contains(text, part) {
		fail("%q not found in:\n%s", part, text)
	}
}

type result struct {
	argv   []string
	code   int
	output string // stdout and stderr
}

func try(argv ...string) result { return tryWithin(waitLimit, argv...) }

func tryWithin(limit time.Duration, argv ...string) result {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()

	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		check(err)
	}

	return result{argv: argv, code: cmd.ProcessState.ExitCode(), output: string(output)}
}

// must returns the command's output, and fails the case if the command failed.
func (r result) must() string {
	if r.code != 0 {
		fail("%s exited %d:\n%s", strings.Join(r.argv, " "), r.code, r.output)
	}
	return r.output
}

// startDaemon starts a program that runs until the sandbox exits.
func startDaemon(argv ...string) {
	log, err := os.Create(filepath.Join(scratchDir, argv[0]+".log"))
	check(err)
	defer log.Close()

	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	check(cmd.Start())
}

func daemonLogs() string { return try("sh", "-c", "tail -n 15 "+scratchDir+"/*.log").output }

func read(path string) string {
	text, err := os.ReadFile(path)
	check(err)

	return string(text)
}

// write writes a file, creating its directory if necessary, and returns path.
func write(path, text string) string {
	check(os.MkdirAll(filepath.Dir(path), 0o755))
	check(os.WriteFile(path, []byte(text), 0o644))

	return path
}

// example returns the contents of a file in the examples directory, with edits applied.
func example(name string, edits ...string) string {
	return edited(read(filepath.Join(repoDir, "examples", name)), edits...)
}

// edited returns text with each pair of old and new text replaced once. Each old text must occur.
func edited(text string, edits ...string) string {
	for i := 0; i < len(edits); i += 2 {
		wantText(text, edits[i])
		text = strings.Replace(text, edits[i], edits[i+1], 1)
	}
	return text
}
