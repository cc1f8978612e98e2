package backends_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/lockrun/lockrun"

// goList runs go list with format, and splits the output at white space.
func goList(t *testing.T, format string, patterns ...string) []string {
	t.Helper()
	out, err := exec.Command("go", append([]string{"list", "-f", format}, patterns...)...).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return strings.Fields(string(out))
}

// Dependencies point one way: from main to the drivers, to package backends, to the standard
// library.
func TestBackendsHasNoThirdPartyDependencies(t *testing.T) {
	for _, dep := range goList(t, `{{if not .Standard}}{{.ImportPath}}{{end}}`, "-deps", module+"/backends") {
		if !slices.Contains([]string{"/backends", "/internal/record/refusal", "/internal/record/reason", "/internal/storekit/reword", "/internal/storekit/secret", "/internal/record/unresolved"}, strings.TrimPrefix(dep, module)) {
			t.Errorf("backends depends on %s", dep)
		}
	}
}

// internalLayers lists the top-level directories of internal/ from the lowest layer to the highest,
// with the other directories that each may import. testkit may import any of them.
var internalLayers = []struct{ dir, imports string }{
	{"sys", ""},
	{"ui", ""},
	{"schedule", ""},
	{"record", ""},
	{"storekit", ""},
	{"layout0", "storekit"},
	{"core", "sys schedule record storekit"},
	{"client", "sys ui schedule record storekit core"},
	{"config", "sys ui schedule storekit client"},
	{"drivers", "storekit core client config"},
	{"proc", "sys ui config"},
	{"report", "sys ui schedule record storekit core client config proc"},
	{"cli", "sys ui schedule record storekit layout0 core client config proc report"},
}

// internalDir returns the top-level directory of internal/ that contains a package.
func internalDir(importPath string) (dir string, isInternal bool) {
	rest, isInternal := strings.CutPrefix(importPath, module+"/internal/")
	dir, _, _ = strings.Cut(rest, "/")
	return dir, isInternal
}

func TestInternalPackagesImportOnlyLowerLayers(t *testing.T) {
	allowed := map[string][]string{}
	for _, layer := range internalLayers {
		imports := strings.Fields(layer.imports)
		for _, dir := range imports {
			if _, lower := allowed[dir]; !lower {
				t.Errorf("internalLayers lets %s import %s, which is not a lower layer", layer.dir, dir)
			}
		}
		allowed[layer.dir] = append(imports, layer.dir)
	}

	for _, line := range goList(t, `{{.ImportPath}}:{{join .Imports ","}}`, module+"/internal/...") {
		name, imports, _ := strings.Cut(line, ":")
		dir, _ := internalDir(name)
		if dir == "testkit" {
			continue
		}
		if allowed[dir] == nil {
			t.Errorf("%s has no layer; move it, or add %s to internalLayers", name, dir)
			continue
		}

		for dep := range strings.SplitSeq(imports, ",") {
			if other, isInternal := internalDir(dep); isInternal && !slices.Contains(allowed[dir], other) {
				t.Errorf("%s imports %s, but %s may not import %s", name, dep, dir, other)
			}
		}
	}
}

// Internal packages may use the types of package backends, but must not depend on a store. Only
// package commands may depend on package lease, which the migrate command needs.
func TestInternalPackagesDoNotImportStores(t *testing.T) {
	for _, line := range goList(t, `{{.ImportPath}}:{{join .Deps ","}}`, module+"/internal/...") {
		name, deps, _ := strings.Cut(line, ":")
		// These packages test the stores or register them.
		if strings.HasPrefix(name, module+"/internal/testkit/") || name == module+"/internal/drivers" {
			continue
		}
		for dep := range strings.SplitSeq(deps, ",") {
			if dep == module || dep == module+"/lease" && name != module+"/internal/cli/commands" || strings.HasPrefix(dep, module+"/backends/") {
				t.Errorf("%s depends on %s", name, dep)
			}
		}
	}
}

// A driver may depend on package backends and its client library, but not on another driver, the
// conformance suite or main.
func TestDriversDoNotImportEachOther(t *testing.T) {
	for _, line := range goList(t, `{{.ImportPath}}:{{join .Deps ","}}`, module+"/backends/...") {
		name, deps, _ := strings.Cut(line, ":")
		driver, ok := strings.CutPrefix(name, module+"/backends/")
		driver, _, _ = strings.Cut(driver, "/")
		if !ok || driver == "backendtest" || driver == "internal" {
			continue
		}

		for dep := range strings.SplitSeq(deps, ",") {
			other, inBackends := strings.CutPrefix(dep, module+"/backends/")
			other, _, _ = strings.Cut(other, "/")

			otherDriver := inBackends && other != driver && other != "internal"
			if otherDriver || dep == module || dep == "testing" {
				t.Errorf("%s depends on %s", name, dep)
			}
		}
	}
}

// A program that imports one store must not link another vendor's authentication library.
func TestEachStoreLinksOnlyItsOwnAuthLibrary(t *testing.T) {
	users := map[string][]string{
		"github.com/aws/":             {"objects", "objects/s3", "dynamo"},
		"github.com/Azure":            {"objects", "objects/azblob"},
		"golang.org/x/oauth2":         {"objects", "objects/gcs", "firestore"},
		"github.com/bsm/redislock":    {}, // only the benchmarks use it
		"go.yaml.in/":                 {"kubernetes"},
		"github.com/segmentio/kafka-": {"kafka", "backendtest"},
	}

	for _, line := range goList(t, `{{.ImportPath}}:,{{join .Deps ","}}`, module+"/backends/...", module+"/lock") {
		name, deps, _ := strings.Cut(line, ":")
		// Skip the authentication packages themselves.
		if strings.HasPrefix(name, module+"/backends/internal/") {
			continue
		}

		for library, stores := range users {
			if strings.Contains(deps, ","+library) && !slices.Contains(stores, strings.TrimPrefix(name, module+"/backends/")) {
				t.Errorf("%s links %s", name, library)
			}
		}
	}
}

// leaseLayers maps each package under lease to the others that it may import. leasetest is only for
// tests.
var leaseLayers = map[string][]string{
	"state":     {},
	"storage":   {"state"},
	"archive":   {"state", "storage"},
	"legacy":    {"state", "storage", "archive"},
	"history":   {"state", "storage", "legacy"},
	"cleanup":   {"state", "storage", "archive", "legacy"},
	"lease":     {"state", "storage", "archive", "legacy", "history", "cleanup"},
	"leasetest": {"state", "storage"},
}

func TestLeasePackagesAreLayered(t *testing.T) {
	for _, line := range goList(t, `{{.ImportPath}}:{{join .Imports ","}}`, module+"/lease/...") {
		name, imports, _ := strings.Cut(line, ":")
		allowed, known := leaseLayers[path.Base(name)]
		if !known {
			t.Errorf("%s has no layer", name)
		}

		for dep := range strings.SplitSeq(imports, ",") {
			upward := strings.HasPrefix(dep, module+"/lease") && !slices.Contains(allowed, path.Base(dep))
			oldLayout := dep == module+"/internal/layout0" && path.Base(name) != "legacy"
			if upward || oldLayout || strings.HasPrefix(dep, module+"/backends/") {
				t.Errorf("%s imports %s", name, dep)
			}
		}
	}
}

// sourceOf parses the non-test files of the packages that match pattern, and returns them by path.
func sourceOf(t *testing.T, pattern string) map[string]*ast.File {
	t.Helper()

	files := map[string]*ast.File{}
	for _, line := range goList(t, `{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}`, pattern) {
		name := strings.TrimPrefix(line, module+"/")
		file, err := parser.ParseFile(token.NewFileSet(), "../"+name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = file
	}
	return files
}

// The lease rules in package state are pure functions, which receive the time as an argument.
func TestTheRulesArePure(t *testing.T) {
	imports := regexp.MustCompile(`^"(context|os|net|sync|syscall|math/rand|crypto/rand|.*/boottime|.*/jitter)(/.*)?"$`)
	calls := regexp.MustCompile(`^(time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)|parallel\.Each|retry\.Sleep|backends\.NewOwner)$`)

	for name, file := range sourceOf(t, module+"/lease/internal/state") {
		ast.Inspect(file, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.ImportSpec:
				if imports.MatchString(n.Path.Value) {
					t.Errorf("%s imports %s", name, n.Path.Value)
				}
			case *ast.SelectorExpr:
				if used := types.ExprString(n); calls.MatchString(used) {
					t.Errorf("%s uses %s", name, used)
				}
			case *ast.GoStmt:
				t.Errorf("%s starts a goroutine", name)
			}
			return true
		})
	}
}

// Safety-critical conditions must be readable without knowing the precedence of && and ||.
func TestSafetyCodeParenthesisesAndWithinOr(t *testing.T) {
	isAnd := func(e ast.Expr) bool {
		binary, ok := e.(*ast.BinaryExpr)
		return ok && binary.Op == token.LAND
	}

	for _, pattern := range []string{"", "/lease/...", "/lock", "/internal/client/...", "/internal/proc/guard"} {
		for name, file := range sourceOf(t, module+pattern) {
			ast.Inspect(file, func(node ast.Node) bool {
				if or, ok := node.(*ast.BinaryExpr); ok && or.Op == token.LOR && (isAnd(or.X) || isAnd(or.Y)) {
					t.Errorf("%s: name the terms, or add parentheses: %s", name, types.ExprString(or))
				}
				return true
			})
		}
	}
}
