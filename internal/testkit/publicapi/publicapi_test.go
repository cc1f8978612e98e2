// Package publicapi compares the exported names of the public packages with api.txt. A released
// name can never be removed, so each addition must be deliberate. Package compat checks the same
// packages for changes that would break users of an earlier release.
package publicapi

import (
	"flag"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const (
	module   = "github.com/lockrun/lockrun/"
	listFile = "api.txt"
)

var update = flag.Bool("update", false, "rewrite "+listFile)

func TestExportedNamesAreListed(t *testing.T) {
	var current []string
	for _, pkg := range publicPackages(t) {
		current = append(current, describePackage(pkg)...)
	}
	slices.Sort(current)

	if *update {
		if err := os.WriteFile(listFile, []byte(strings.Join(current, "")), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	text, err := os.ReadFile(listFile)
	if err != nil {
		t.Fatal(err)
	}
	listed := slices.Collect(strings.Lines(string(text)))

	if diff := missing("+ ", current, listed) + missing("- ", listed, current); diff != "" {
		t.Errorf("the public API differs from %s:\n%sA released name must be supported forever. "+
			"If the change is intended, run: go test ./internal/testkit/publicapi -update", listFile, diff)
	}
}

// missing returns the lines that others lacks, each with a prefix.
func missing(prefix string, lines, others []string) (diff string) {
	for _, line := range lines {
		if !slices.Contains(others, line) {
			diff += prefix + line
		}
	}
	return diff
}

// publicPackages loads the packages that another module can import from the compiler's export data.
func publicPackages(t *testing.T) (packages []*types.Package) {
	paths := slices.DeleteFunc(goList(t, "-f", `{{if ne .Name "main"}}{{if .GoFiles}}{{.ImportPath}}{{end}}{{end}}`, module+"..."),
		func(path string) bool { return strings.Contains(path+"/", "/internal/") })

	exports := map[string]string{}
	for _, line := range goList(t, append([]string{"-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...) {
		path, file, _ := strings.Cut(line, " ")
		exports[path] = file
	}
	loader := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })

	for _, path := range paths {
		pkg, err := loader.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, pkg)
	}
	return packages
}

func goList(t *testing.T, args ...string) []string {
	cmd := exec.Command("go", append([]string{"list"}, args...)...)
	cmd.Stderr = os.Stderr

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}

// describePackage returns a line for each exported name of pkg, including fields and methods.
func describePackage(pkg *types.Package) []string {
	path := strings.TrimPrefix(pkg.Path(), module)
	lines := []string{path + " package\n"}

	add := func(name, kind string, typ types.Type) {
		lines = append(lines, fmt.Sprintf("%s.%s %s %s\n", path, name, kind, describeType(typ)))
	}

	for _, name := range pkg.Scope().Names() {
		object := pkg.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}

		switch object := object.(type) {
		case *types.Const:
			add(name, "const", object.Type())
		case *types.Var:
			add(name, "var", object.Type())
		case *types.Func:
			add(name, "function", object.Type())
		case *types.TypeName:
			add(name, "type", object.Type().Underlying())
			for _, field := range fieldsOf(object.Type()) {
				add(name+"."+field.Name(), "field", field.Type())
			}
			for _, method := range methodsOf(object.Type()) {
				add(name+"."+method.Name(), "method", method.Type())
			}
		}
	}
	return lines
}

// fieldsOf returns the exported fields of a struct type, including those of embedded structs.
func fieldsOf(typ types.Type) (fields []*types.Var) {
	if pointer, ok := typ.(*types.Pointer); ok {
		typ = pointer.Elem()
	}
	structType, ok := typ.Underlying().(*types.Struct)
	if !ok {
		return nil
	}

	for field := range structType.Fields() {
		if field.Exported() {
			fields = append(fields, field)
		}
		if field.Embedded() {
			fields = append(fields, fieldsOf(field.Type())...)
		}
	}
	return fields
}

// methodsOf returns the exported methods of typ and *typ, including promoted methods.
func methodsOf(typ types.Type) (methods []types.Object) {
	if !types.IsInterface(typ) {
		typ = types.NewPointer(typ)
	}

	for method := range types.NewMethodSet(typ).Methods() {
		if method.Obj().Exported() {
			methods = append(methods, method.Obj())
		}
	}
	return methods
}

// describeType omits what has its own lines or is not part of the API: members and parameter names.
func describeType(typ types.Type) string {
	switch t := typ.(type) {
	case *types.Struct:
		return "struct"
	case *types.Interface:
		return "interface"
	case *types.Signature:
		typ = types.NewSignatureType(nil, nil, nil, unnamed(t.Params()), unnamed(t.Results()), t.Variadic())
	}
	return types.TypeString(typ, (*types.Package).Name)
}

func unnamed(tuple *types.Tuple) *types.Tuple {
	var vars []*types.Var
	for v := range tuple.Variables() {
		vars = append(vars, types.NewParam(token.NoPos, nil, "", v.Type()))
	}
	return types.NewTuple(vars...)
}
