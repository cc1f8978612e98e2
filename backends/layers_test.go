package backends_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/lockrun/lockrun"

// goList returns the lines of go list with this format.
func goList(t *testing.T, format string, patterns ...string) []string {
	t.Helper()
	out, err := exec.Command("go", append([]string{"list", "-f", format}, patterns...)...).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return strings.Fields(string(out))
}

// The arrows of the design point one way: main to drivers to the contract to the standard library.
func TestTheContractImportsOnlyTheStandardLibrary(t *testing.T) {
	for _, dep := range goList(t, `{{if not .Standard}}{{.ImportPath}}{{end}}`, "-deps", module+"/backends") {
		if dep != module+"/backends" && dep != module+"/internal/jitter" {
			t.Errorf("backends depends on %s", dep)
		}
	}
}

// Internal packages may speak of records and states, but they know no store.
func TestInternalPackagesDoNotKnowStores(t *testing.T) {
	for _, line := range goList(t, `{{.ImportPath}}:{{join .Deps ","}}`, module+"/internal/...") {
		name, deps, _ := strings.Cut(line, ":")
		if name == module+"/internal/sim" { // it runs all layers
			continue
		}
		for dep := range strings.SplitSeq(deps, ",") {
			if dep == module || dep == module+"/lease" || strings.HasPrefix(dep, module+"/backends/") {
				t.Errorf("%s depends on %s", name, dep)
			}
		}
	}
}

// A driver knows the contract and one client library, never another driver, the suite or main.
func TestDriversDoNotKnowEachOther(t *testing.T) {
	for _, line := range goList(t, `{{.ImportPath}}:{{join .Deps ","}}`, module+"/backends/...") {
		name, deps, _ := strings.Cut(line, ":")
		driver, ok := strings.CutPrefix(name, module+"/backends/")
		if !ok || driver == "backendtest" || driver == "mysql" { // mysql is a deprecated name of sqldb
			continue
		}
		driver, _, _ = strings.Cut(driver, "/")
		for dep := range strings.SplitSeq(deps, ",") {
			other, ok := strings.CutPrefix(dep, module+"/backends/")
			if ok && other != driver && !strings.HasPrefix(other, driver+"/") || dep == module || dep == "testing" {
				t.Errorf("%s depends on %s", name, dep)
			}
		}
	}
}

// A program that imports one store links no other vendor's login.
func TestEachStoreLinksOnlyItsOwnLogin(t *testing.T) {
	users := map[string][]string{
		"github.com/aws/":             {"objects", "objects/s3", "dynamo"},
		"github.com/Azure":            {"objects", "objects/azblob"},
		"golang.org/x/oauth2":         {"objects", "objects/gcs", "firestore"},
		"go.yaml.in/":                 {"kubernetes"},
		"github.com/segmentio/kafka-": {"kafka", "backendtest"},
	}

	for _, line := range goList(t, `{{.ImportPath}}:,{{join .Deps ","}}`, module+"/backends/...", module+"/lock") {
		name, deps, _ := strings.Cut(line, ":")
		for library, stores := range users {
			if strings.Contains(deps, ","+library) && !slices.Contains(stores, strings.TrimPrefix(name, module+"/backends/")) {
				t.Errorf("%s links %s", name, library)
			}
		}
	}
}
