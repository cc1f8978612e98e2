package releases

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestReleaseWithAnotherModulePath(t *testing.T) {
	dir := t.TempDir()
	testutil.Check(t, os.CopyFS(dir, fstest.MapFS{
		"go.mod":       {Data: []byte("module example.com/old\n")},
		"main.go":      {Data: []byte(`package main; import _ "example.com/old/lock"`)},
		"lock/lock.go": {Data: []byte("package lock")},
	}))
	testutil.Check(t, setModulePath(dir, "example.com/new"))

	got, err := run(dir, "env", "GOPROXY=off", "go", "list", "-deps", "-f", "{{if .Module}}{{.ImportPath}}{{end}}")
	if want := "example.com/new/lock\nexample.com/new"; err != nil || got != want {
		t.Errorf("the packages are %q (%v), want %q", got, err, want)
	}
}
