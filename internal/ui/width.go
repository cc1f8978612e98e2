package ui

import (
	"strings"

	"github.com/clipperhouse/displaywidth"
)

// Width returns the number of terminal columns that s occupies: two for a CJK character, and none
// for a combining accent.
func Width(s string) int { return displaywidth.String(s) }

// Truncate shortens s to at most width columns, including an ellipsis. It never splits a grapheme
// cluster.
func Truncate(s string, width int) string { return displaywidth.TruncateString(s, width, "…") }

// Padding returns the spaces that extend s to width columns.
func Padding(s string, width int) string { return strings.Repeat(" ", max(0, width-Width(s))) }
