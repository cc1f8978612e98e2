package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
)

// storesName names the platform that is a separate program, in the stores directory. It cannot run
// in a sandbox, because it needs the servers that make test installs.
const storesName = "stores"

var storesCommand = []string{"go", "run", "./internal/testkit/platforms/stores"}

// storeCases lists the cases of the stores platform that match pattern, one per line.
func storeCases(pattern string) (string, error) {
	cmd := exec.Command(storesCommand[0], append(storesCommand[1:], "-list", "-run", pattern)...)
	cmd.Stderr = os.Stderr

	lines, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("cannot list the cases of %s: %w", storesName, err)
	}

	return string(lines), nil
}

// runStores runs the stores platform in private network and mount namespaces.
func runStores(ctx context.Context, pattern string) error {
	if err := attachedCommand(ctx, "scripts/install-test-needs", storesName).Run(); err != nil {
		return fmt.Errorf("cannot install the programs for %s: %w", storesName, err)
	}
	if err := attachedCommand(ctx, "go", "run", "./internal/testkit/testserver/download", "redis8").Run(); err != nil {
		return fmt.Errorf("cannot install Redis 8 for %s: %w", storesName, err)
	}

	argv := append([]string{"unshare", "--mount", "scripts/loopback-only"}, storesCommand...)

	if err := attachedCommand(ctx, append(argv, "-run", pattern)...).Run(); err != nil {
		return fmt.Errorf("%s failed: %w", storesName, err)
	}
	return nil
}
