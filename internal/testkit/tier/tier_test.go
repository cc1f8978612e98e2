package tier

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestSelected(t *testing.T) {
	defer func(original Tier) { selected = original }(selected)

	for selection, want := range map[Tier]bool{"": true, Base: true, Guard: true, Tools: false} {
		selected = selection
		if got := Selected(Base, Guard); got != want {
			t.Errorf("with TEST_TIER=%s, Selected(Base, Guard) = %v", selection, got)
		}
	}
}

func TestParseRejectsATypo(t *testing.T) {
	if tiers, err := Parse("base tool"); err == nil {
		t.Errorf("got %v, want an error", tiers)
	}
}

func TestDeclaringTests(t *testing.T) {
	for name, c := range map[string]struct {
		source string
		want   []string // nil for an error
	}{
		"in tests": {`
			func TestPlain(t *testing.T) {}
			func TestWhole(t *testing.T) { tier.Only(t, tier.Tools) }
			func TestPart(t *testing.T) { t.Run("", func(t *testing.T) { tier.Only(t, tier.Tools) }) }`,
			[]string{"TestWhole", "TestPart"}},
		"in a helper": {`func needCron(t *testing.T) { tier.Only(t, tier.Tools) }`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "a_test.go"), []byte("package a\n"+c.source), 0o644); err != nil {
				t.Fatal(err)
			}

			got, err := declaringTests(dir)
			if !slices.Equal(got, c.want) || (err != nil) != (c.want == nil) {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
		})
	}
}
