package releases

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"strconv"
)

//go:embed testdata/fill.go
var fillSource []byte

// FillLayout0 fills a store with history by calling the oldest release's packages, which is faster
// than running its binary. The keys are job-0, job-1 and so on. On each key, every run id from 0 to
// runs-1 succeeds once and is refused once.
func FillLayout0(url string, keys, runs int) error {
	source, err := All[0].source()
	if err != nil {
		return err
	}

	fill, err := All[0].cached(fmt.Sprintf("fill-%.4x", sha256.Sum256(fillSource)), func(to string) error {
		if err := os.WriteFile(to+".go", fillSource, 0o644); err != nil {
			return err
		}
		defer os.Remove(to + ".go")

		_, err := run(source, "env", "GOPROXY=off", "go", "build", "-o", to, to+".go")
		return err
	})
	if err != nil {
		return err
	}

	_, err = run("", fill, url, strconv.Itoa(keys), strconv.Itoa(runs))
	return err
}
