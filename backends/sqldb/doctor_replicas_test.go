package sqldb

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

func TestParseStandbyNames(t *testing.T) {
	for value, want := range map[string]string{
		``:                       `1 []`,
		`*`:                      `1 ["*"]`,
		`2`:                      `1 ["2"]`,
		`One,two`:                `1 ["one" "two"]`,
		`2(a, b)`:                `2 ["a" "b"]`,
		`FIRST 1 ("15/Main")`:    `1 ["15/main"]`,
		`any 12 ( a , "*" )`:     `12 ["*" "a"]`,
		`"2 (a, b)", "(", "x"""`: `1 ["(" "2 (a, b)" "x\""]`,
	} {
		needed, names := parseStandbyNames(value)
		if got := fmt.Sprintf("%d %q", needed, slices.Sorted(maps.Keys(names))); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
}
