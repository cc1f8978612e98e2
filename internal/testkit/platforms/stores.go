package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
)

// storesName is the platform that is a program of its own, in the folder stores. It needs the servers of make test, which no
// sandbox has.
const storesName = "stores"

var storesCommand = []string{"go", "run", "./internal/testkit/platforms/stores"}

// storeCases returns a line for each of its cases that matches a pattern.
func storeCases(pattern string) (string, error) {
	cmd := exec.Command(storesCommand[0], append(storesCommand[1:], "-list", "-run", pattern)...)
	cmd.Stderr = os.Stderr

	lines, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("cannot list the cases of %s: %w", storesName, err)
	}

	return string(lines), nil
}

// runStores gives the program its own network and mounts.
func runStores(ctx context.Context, pattern string) error {
	if err := visibly(ctx, "scripts/install-test-needs", storesName).Run(); err != nil {
		return fmt.Errorf("cannot install the programs for %s: %w", storesName, err)
	}

	argv := append([]string{"unshare", "--mount", "scripts/loopback-only"}, storesCommand...)

	if err := visibly(ctx, append(argv, "-run", pattern)...).Run(); err != nil {
		return fmt.Errorf("%s has failed (%w)", storesName, err)
	}
	return nil
}
