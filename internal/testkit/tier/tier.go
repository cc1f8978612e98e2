// Package tier lets a test declare which make target runs it.
//
// The Makefile selects a tier with the environment variable TEST_TIER. Without that variable, as
// under plain go test, all tests run.
package tier

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Tier is a set of tests that a make target runs.
type Tier string

const (
	// Base is run by make test. It contains every test that declares no tier.
	Base Tier = "base"

	// Tools is run by make ci. Its tests need what only that target installs, such as cron, a
	// browser, musl or the earlier releases.
	Tools Tier = "tools"

	// Guard is run again by make ci, with a build without cgo. Its tests kill or freeze lockrun.
	Guard Tier = "guard"
)

var (
	all      = []Tier{Base, Tools, Guard}
	selected = Tier(os.Getenv("TEST_TIER"))
)

// Parse returns the tiers in a list of names.
func Parse(names string) (tiers []Tier, _ error) {
	for name := range strings.FieldsSeq(names) {
		if !slices.Contains(all, Tier(name)) {
			return nil, fmt.Errorf("unknown tier %q; use one of %v", name, all)
		}
		tiers = append(tiers, Tier(name))
	}
	return tiers, nil
}

// Selected reports whether a test that belongs to these tiers should run.
func Selected(tiers ...Tier) bool { return selected == "" || slices.Contains(tiers, selected) }

// Only skips the test unless one of tiers is selected. Call it in the test function itself, where
// [Restrict] can find it.
func Only(t *testing.T, tiers ...Tier) {
	t.Helper()
	if !Selected(tiers...) {
		t.Skipf("not in the tier %s", selected)
	}
}

// CheckNeed rejects a program that only make ci installs, unless Tools is selected. Otherwise a
// test in the wrong tier would fail only on a fresh machine. root is the repository's directory.
func CheckNeed(root, program string) error {
	table, err := os.ReadFile(filepath.Join(root, "scripts", "install-test-needs"))
	if err != nil {
		return err
	}
	if !Selected(Tools) && regexp.MustCompile(`(?m)^ci (sbin/)?`+regexp.QuoteMeta(program)+` `).Match(table) {
		return fmt.Errorf("make test does not install %s; move this test to the tier %s", program, Tools)
	}
	return nil
}

// Restrict omits the tests that declare no tier, if a tier other than Base is selected. Call it
// from TestMain after flag.Parse. It has no effect if -run is set.
//
// Package testing has no hook that runs before each test, so Restrict finds the declarations in the
// source of the package, and sets -run.
func Restrict() error {
	if _, err := Parse(string(selected)); err != nil {
		return fmt.Errorf("TEST_TIER: %w", err)
	}

	run := flag.Lookup("test.run").Value
	if Selected(Base) || run.String() != "" {
		return nil
	}

	names, err := declaringTests(".")
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return errors.New("no test in this package declares a tier")
	}
	return run.Set("^(" + strings.Join(names, "|") + ")$")
}

// declaringTests returns the names of the test functions in dir that call Only or Selected.
func declaringTests(dir string) (names []string, _ error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}

	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}

		for _, decl := range file.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			switch {
			case !ok || !declaresTier(fn):
			case strings.HasPrefix(fn.Name.Name, "Test"):
				names = append(names, fn.Name.Name)
			default: // no tier would run the tests that call this helper
				return nil, fmt.Errorf("%s: %s declares a tier, but is not a test function", path, fn.Name)
			}
		}
	}
	return names, nil
}

func declaresTier(fn *ast.FuncDecl) bool {
	for node := range ast.Preorder(fn) {
		if s, ok := node.(*ast.SelectorExpr); ok && (s.Sel.Name == "Only" || s.Sel.Name == "Selected") {
			if pkg, ok := s.X.(*ast.Ident); ok && pkg.Name == "tier" {
				return true
			}
		}
	}
	return false
}
