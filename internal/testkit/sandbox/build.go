package sandbox

import (
	"fmt"
	"os"
	"os/exec"
)

// NoSystemFile replaces /etc/lockrun/config.toml in test builds, because that file may configure
// the host's real store, hooks and pings.
const NoSystemFile = "/nonexistent/lockrun/config.toml"

const linkFlags = "-s -w -X github.com/lockrun/lockrun/internal/config.SystemFile=" + NoSystemFile

// Build compiles the lockrun in the directory source, and writes the binary to the path to. overlay
// is empty or a file for go build's -overlay flag.
//
// Build needs only Go, and shares the build cache with go run and go test. With AS_RELEASED=true,
// it uses the compiler and flags of make build instead.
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
