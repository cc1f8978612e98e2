package main

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

// insideJob takes a lease as a run would, and returns the environment of its job. outer is that of the run itself.
func insideJob(t *testing.T, s *sharedMemory, outer []string, key, holder string) (env []string, _ backends.Lease) {
	dump := tempFile(t, "")
	open := func(*config.Config) (core.Backend, error) { return s.Open(), nil }
	invoke(t, open, outer, "--key", key, "--holder", holder, "--", "/bin/sh", "-c", `env >"$0"`, dump).want(t, 0)

	for line := range strings.Lines(string(must(os.ReadFile(dump)))) {
		if strings.HasPrefix(line, "LOCKRUN_") && !strings.HasPrefix(line, "LOCKRUN_STORE=") { // no URL names the store of a test
			env = append(env, strings.TrimSpace(line))
		}
	}

	return env, taken(t, s, backends.Request{Key: key, Holder: holder, Host: must(os.Hostname()), PID: os.Getpid()})
}

func TestAPauseOfTheJobAroundANestedRunDoesNotRefuseIt(t *testing.T) {
	for _, c := range []struct {
		pause, inner string
		code         int
	}{
		{"--host a", "--key step --holder a", 0},
		{"--all", "--key step", 0},
		{"--all", "--key step --wait 5s", 0},
		{"--all", "--key step --replace", 0},
		{"--all", "--key step --with other", 0},
		{"--prefix db/", "--key db/step", 0}, // the job two levels up has such a key
		{"--host b", "--key step --holder b", codeSkipped},
		{"--prefix st", "--key step", codeSkipped},
		{"step", "--key step", codeSkipped},
	} {
		t.Run(c.pause+" "+c.inner, func(t *testing.T) {
			s, open := inMemory()
			env, outer := insideJob(t, s, nil, "db/all of it", "a")
			env, middle := insideJob(t, s, env, "middle", "a")
			inner := strings.Fields(c.inner + " -- /bin/true")

			invoke(t, open, nil, strings.Fields("pause "+c.pause)...)
			invoke(t, open, env, inner...).want(t, c.code)
			if strings.Contains(c.inner, "--wait") {
				return
			}

			// A process that has outlived the job still has its variables.
			for _, l := range []backends.Lease{middle, outer} {
				must(0, l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}))
			}
			invoke(t, open, env, inner...).want(t, codeSkipped)
		})
	}
}

func TestANestedRunPassesTheWaitersThatThePauseHoldsUp(t *testing.T) {
	s, open := inMemory()
	env, _ := insideJob(t, s, nil, "job", "a")
	invoke(t, open, nil, "pause", "--all")

	waiting, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		_ = s.Open().Wait(waiting, core.Plain(backends.Request{Key: "step", Owner: backends.NewOwner(), Slots: 1}))
	}()

	announced := func(st backends.State) bool { return st.Key == "step" && len(st.Queue) > 0 }
	for !slices.ContainsFunc(must(s.Open().Status(t.Context())), announced) {
		time.Sleep(time.Millisecond)
	}

	invoke(t, open, env, "--key", "step", "--", "/bin/true").want(t, 0)
}

func TestAPauseThatEndsSoonerThanTheOneItReplacesSaysSo(t *testing.T) {
	for _, what := range []string{"k", "--all", "--prefix k", "--host somebody"} {
		s, open := inMemory()
		ran(t, s, "k", backends.End{Outcome: backends.Succeeded})
		warns := func(options string) string {
			got := invoke(t, open, nil, strings.Fields("pause --quiet "+what+" "+options)...)
			if got.code != 0 {
				t.Fatalf("%+v", got)
			}
			return got.err
		}

		warns("--holder anna --reason bad-data")
		if said := warns("--for 10m"); !regexp.MustCompile(`replaces a longer .* anna.* until resumed.*bad-data`).MatchString(said) {
			t.Errorf("%s: a shorter pause said %q", what, said)
		}
		if said := warns("--for 1h") + warns(""); strings.Contains(said, "replaces a longer") {
			t.Errorf("%s: a longer pause said %q", what, said)
		}
	}
}
