package sandbox

import (
	"fmt"
	"os"
	"os/exec"
)

// NoSystemFile is what a lockrun of the tests reads instead of /etc/lockrun/config.toml, where the host may name its real
// store, hooks and pings.
const NoSystemFile = "/nonexistent/lockrun/config.toml"

const linkFlags = "-s -w -X github.com/lockrun/lockrun/internal/config.SystemFile=" + NoSystemFile

// Build builds the lockrun in the folder source. overlay is "", or names files to replace; see go help build.
//
// It needs only Go, and reuses what go run and go test have compiled. With AS_RELEASED=true, it has the compiler and the flags
// of make build instead.
func Build(source, to, overlay string) error {
	cmd := exec.Command("go", "build", "-buildvcs=false", "-overlay="+overlay, "-ldflags="+linkFlags, "-o", to, ".")
	if os.Getenv("AS_RELEASED") == "true" {
		cmd = exec.Command("make", "-s", "build", "OVERLAY="+overlay, "LDFLAGS="+linkFlags, "OUT="+to)
	}

	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return nil
}
