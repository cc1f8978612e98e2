package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// measureMemory measures each tool beside a sleeping job. They run one by one, or they would share pages.
func measureMemory(b *bench) {
	b.header("tool", "anonymous", "PSS")

	for _, p := range b.peers() {
		b.row(p.name, func(t tb) string { return memoryOf(t, p.start(t).wrap, "Anonymous", "Pss") })
	}
}

// memoryOf returns a cell for each field of smaps_rollup, summed over a tool and its helpers.
func memoryOf(t tb, wrap wrapper, fields ...string) string {
	h := hold(t, wrap)
	time.Sleep(1500 * time.Millisecond) // by then lockrun watches for a request to stop

	var sums []string
	for _, field := range fields {
		kb := 0
		for _, pid := range family(h.group, h.job) {
			kb += rollup(t, pid, field)
		}
		sums = append(sums, fmt.Sprintf("%.1fMB", float64(kb)/1024))
	}

	return cells(sums...)
}

// family returns a process and its descendants, except for the job.
func family(pid, job int) []int {
	all := []int{pid}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, f := range files {
		text, _ := os.ReadFile(f) // the thread may have ended
		for _, word := range strings.Fields(string(text)) {
			if child, err := strconv.Atoi(word); err == nil && child != job {
				all = append(all, family(child, job)...)
			}
		}
	}
	return all
}

func rollup(t tb, pid int, field string) (kb int) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	must(t, err)
	_, value, _ := strings.Cut(string(text), "\n"+field+":")
	_, err = fmt.Sscan(value, &kb)
	must(t, err)
	return kb
}
