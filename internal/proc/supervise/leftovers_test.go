//go:build unix

package supervise

import (
	"strings"
	"testing"
	"time"
)

func TestWhichLeftoversAreWorkers(t *testing.T) {
	const young, old = daemonAge - time.Millisecond, daemonAge

	shell := func(pid, parent int) leftover { return leftover{pid: pid, parent: parent, name: "sh", age: old} }
	sleep := func(parent int, seconds time.Duration, stdout string) leftover {
		return leftover{pid: 100 + parent, parent: parent, name: "sleep", sleeps: seconds * time.Second, outputs: [2]string{stdout}}
	}
	filter := func(pid int, name, stdin, stdout string) leftover {
		return leftover{pid: pid, name: name, input: stdin, outputs: [2]string{stdout}}
	}
	daemon := func(age time.Duration) leftover {
		return leftover{pid: 50, parent: 1, name: "su", age: age, daemonlike: true}
	}

	for _, c := range []struct {
		name    string
		left    []leftover
		workers string
		timers  bool
	}{
		{"a worker", []leftover{shell(1, 0)}, "sh", false},
		{"passive programs", []leftover{sleep(0, 5, ""), filter(2, "tail", "", "a"), filter(3, "logger", "a", "")}, "", false},

		{"a timer", []leftover{shell(1, 0), sleep(1, 60, "")}, "sh", true},
		{"two timers", []leftover{shell(1, 0), sleep(1, 60, ""), shell(2, 0), sleep(2, 600, "")}, "sh sh", true},
		{"a timer and its log filter", []leftover{shell(1, 0), sleep(1, 600, "a"), filter(2, "sed", "a", "")}, "sh", true},
		{"a delay between items", []leftover{shell(1, 0), sleep(1, 5, "")}, "sh", false},
		{"a delayed start", []leftover{shell(1, 0), sleep(1, 55, "")}, "sh", false},
		{"a worker and its watchdog", []leftover{shell(1, 0), shell(2, 0), sleep(2, 600, "")}, "sh sh", false},
		{"a watchdog's parent", []leftover{shell(1, 0), shell(2, 1), sleep(2, 600, "")}, "sh sh", false},
		{"a sleep and another child", []leftover{shell(1, 0), sleep(1, 600, ""), filter(2, "cat", "", "").under(1)}, "sh", false},

		{"a cancelled timer's log filter", []leftover{sleep(0, 8, "a"), filter(2, "sed", "a", "")}, "", false},
		{"a chain of filters", []leftover{filter(2, "gzip", "c", ""), filter(3, "tee", "b", "c"), filter(4, "sed", "a", "b"), sleep(0, 8, "a")}, "", false},
		{"a filter of stderr", []leftover{{pid: 1, name: "sleep", outputs: [2]string{"", "a"}}, filter(2, "sed", "a", "")}, "", false},
		{"a filter that feeds itself", []leftover{sleep(0, 8, "a"), filter(2, "sed", "a", "a")}, "", false},
		{"a worker's log filter", []leftover{filter(1, "import", "", "a"), filter(2, "sed", "a", "")}, "import sed", false},
		{"a pipeline beside a cancelled timer", []leftover{sleep(0, 600, "a"), filter(2, "sed", "a", ""),
			filter(3, "cat", "", "b"), filter(4, "psql", "b", "a")}, "psql", false},

		{"a new daemon", []leftover{daemon(young)}, "", false},
		{"a worker's short step", []leftover{shell(1, 0), daemon(young)}, "sh", false},
		{"a daemon and its helper", []leftover{shell(1, 0), daemon(old)}, "", false},
		{"a new process under nohup", []leftover{shell(1, 0), {pid: 2, parent: 1, name: "node", nohup: true}}, "", false},
	} {
		workers := workersAmong(c.left)

		var names []string
		for _, w := range workers {
			names = append(names, w.name)
		}
		timers := len(workers) > 0 && areTimers(workers, c.left)

		if got := strings.Join(names, " "); got != c.workers || timers != c.timers {
			t.Errorf("%s: the workers are %q, timers: %t; want %q, %t", c.name, got, timers, c.workers, c.timers)
		}
	}
}

func (p leftover) under(parent int) leftover {
	p.parent = parent
	return p
}

func TestSleepLength(t *testing.T) {
	for line, want := range map[string]time.Duration{
		"sleep 600": 10 * time.Minute, "sleep 0.5": time.Second / 2, "sleep 59s": 59 * time.Second, "sleep 1m 30": 90 * time.Second,
		"sleep -- 2h": 2 * time.Hour, "sleep 400d": 24 * time.Hour, "sleep infinity": 24 * time.Hour, "sleep": 0,
		"/usr/bin/coreutils --coreutils-prog-shebang=sleep /usr/bin/sleep 5m": 5 * time.Minute,
	} {
		if got := sleepLength(strings.Fields(line)); got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}
