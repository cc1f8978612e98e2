package releases

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
)

// Module is the module path of the current source.
const Module = "github.com/lockrun/lockrun"

// setModulePath moves the source tree in dir to the module path to. Linker flags and
// testdata/fill.go name a release's packages by the current path.
func setModulePath(dir, to string) error {
	from, err := run(dir, "sed", "-n", "s/^module //p", "go.mod") // go list could download a toolchain
	if err != nil || from == to {
		return err
	}

	return filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}

		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		return os.WriteFile(file, bytes.ReplaceAll(text, []byte(from), []byte(to)), 0o644)
	})
}
