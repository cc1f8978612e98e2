package ui

import (
	"strings"
	"unicode"

	"github.com/xrash/smetrics"
)

// Nearest returns the entry of names that word most likely misspells, or "". Names that differ only
// in their digits, such as job-1 and job-2, are not considered misspellings.
func Nearest(word string, names []string) (nearest string) {
	const longest = 255

	if len(word) > longest {
		return ""
	}

	// An extra or missing letter costs 1, and so does a single transposition. A wrong letter costs 2.
	best := min(len(word)/2, 2+len(word)/8) + 1
	for _, name := range names {
		distance := smetrics.WagnerFischer(strings.ToLower(word), strings.ToLower(name), 1, 1, 2)
		if isTransposition(word, name) {
			distance = 1
		}
		if distance < best && withoutDigits(word) != withoutDigits(name) {
			nearest, best = name, distance
		}
	}
	return nearest
}

// isTransposition reports whether swapping two adjacent bytes of a gives b.
func isTransposition(a, b string) bool {
	if len(a) != len(b) {
		return false
	}

	for i := range len(a) - 1 {
		if a[i] != b[i] {
			return a[i] == b[i+1] && a[i+1] == b[i] && a[i+2:] == b[i+2:]
		}
	}
	return false
}

func withoutDigits(s string) string { return strings.Join(strings.FieldsFunc(s, unicode.IsDigit), "") }
