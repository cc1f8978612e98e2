package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// memory measures lockrun and its guard beside a sleeping job.
func (b *bench) memory() {
	b.header("store", "RSS", "PSS", "anonymous")
	for _, store := range []string{"SQLite", "Redis"} {
		b.row(store, func(t tb) string {
			return memoryOf(t, lockrunOn(t, b.lockrun, storeURL(t, store)), "Rss", "Pss", "Anonymous")
		})
	}
}

// memoryOf returns a cell for each field of smaps_rollup, summed over a tool and its helpers.
func memoryOf(t tb, wrap wrapper, fields ...string) string {
	h := hold(t, wrap)
	time.Sleep(2 * time.Second) // let the start settle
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
