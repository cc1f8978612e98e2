package ui

import "testing"

// lockrun done rejects a key that resembles another, so short names must not match too easily.
func TestNearestAcceptsTranspositionsOnlyInLongerNames(t *testing.T) {
	for word, want := range map[string]string{"elt": "", "bakcup": "backup"} {
		if got := Nearest(word, []string{"etl", "backup"}); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", word, got, want)
		}
	}
}
