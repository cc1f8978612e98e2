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

	// An extra or missing letter costs 1. A wrong letter or a transposition costs 2.
	best := min(len(word)/2, 2+len(word)/8) + 1
	for _, name := range names {
		distance := smetrics.WagnerFischer(strings.ToLower(word), strings.ToLower(name), 1, 1, 2)
		if distance < best && withoutDigits(word) != withoutDigits(name) {
			nearest, best = name, distance
		}
	}
	return nearest
}

func withoutDigits(s string) string { return strings.Join(strings.FieldsFunc(s, unicode.IsDigit), "") }
