package ui

import (
	"strings"
	"testing"
)

func TestTruncateAndPad(t *testing.T) {
	for text, want := range map[string]string{
		"abcd": "abcd", "abcde": "abc…", "备份": "备份", "备份库": "备… ",
		"u\u0308b": "u\u0308b  ", "abu\u0308de": "abu\u0308…",
	} {
		cell := Truncate(text, 4)
		if got := cell + Padding(cell, 4); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestQuotedKeepsWholeCharacters(t *testing.T) {
	if got := Quoted("a" + strings.Repeat("备", 70)); got != `"a`+strings.Repeat("备", 59)+`..."` {
		t.Error(got)
	}
}
