// Download installs test dependencies that Debian does not package. Its arguments are names from
// testserver/downloads.go.
package main

import (
	"fmt"
	"os"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func main() {
	if err := testserver.Download(os.Args[1:]...); err != nil {
		fmt.Fprintf(os.Stderr, "%v\ntests that lack a program are skipped, or fail in CI\n", err)
	}
}
