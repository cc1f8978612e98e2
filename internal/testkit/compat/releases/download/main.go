// Download fetches the modules of lockrun's releases and builds them, so that the tests need no
// network.
package main

import (
	"fmt"
	"os"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

func main() {
	for _, r := range releases.All {
		if err := r.Build(); err != nil {
			fmt.Fprintf(os.Stderr, "%v\ntests that need this release are skipped, or fail in CI\n", err)
		}
	}
}
