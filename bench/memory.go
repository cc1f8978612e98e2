package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// memoryOfHolder returns the anonymous memory, in megabytes, that a tool and its helper processes
// use while a job runs.
func memoryOfHolder(t tb, wrap wrapper) float64 {
	h := hold(t, wrap)
	time.Sleep(1200 * time.Millisecond) // let lockrun start watching for stop requests

	return anonymousMemory(t, processTree(h.group, h.job))
}

func megabytes(n float64) string { return fmt.Sprintf("%.1fMB", n) }

// processTree returns pid and its descendants, excluding the job.
func processTree(pid, job int) []int {
	all := []int{pid}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, f := range files {
		text, _ := os.ReadFile(f) // the thread may have ended
		for _, word := range strings.Fields(string(text)) {
			if child, err := strconv.Atoi(word); err == nil && child != job {
				all = append(all, processTree(child, job)...)
			}
		}
	}
	return all
}

func anonymousMemory(t tb, pids []int) (sum float64) {
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
		must(t, err)

		var kilobytes float64
		_, value, _ := strings.Cut(string(text), "\nAnonymous:")
		_, err = fmt.Sscan(value, &kilobytes)
		must(t, err)
		sum += kilobytes / 1024
	}

	return sum
}
