package testscripts

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

var (
	// foreignAccount matches references to the GitHub account "lockrun", which does not belong to
	// this project. GitHub account names are case-insensitive.
	foreignAccount = regexp.MustCompile(`(?i)(github(usercontent)?\.com(/repos)?[/:]|ghcr\.io/|uses: *["']?)lockrun\b|` +
		`\bowner: *["']?lockrun\b|(^|[^/\w.-])lockrun/lockrun($|[^.\w])`)

	// modulePath matches the places where Go uses the same name as an import path, without
	// downloading anything from it.
	modulePath = regexp.MustCompile(`("|^module |-X |-require |-replace )github\.com/lockrun/lockrun\b`)
)

func TestNoReferencesToForeignGitHubAccount(t *testing.T) {
	t.Parallel()
	exempt := []string{".git", "dist", "dist-docs", "dist-tools", "lockrun", "CHANGELOG.md", "testscripts/account_test.go"}

	testutil.Check(t, fs.WalkDir(os.DirFS(repo), ".", func(file string, entry fs.DirEntry, err error) error {
		skipped := slices.Contains(exempt, file)
		if skipped && entry.IsDir() {
			return fs.SkipDir
		}
		if err != nil || skipped || !entry.Type().IsRegular() {
			return err
		}

		readByGo := path.Ext(file) == ".go" || path.Base(file) == "go.mod" || file == "docs/go.md"
		for line := range strings.Lines(readRepo(t, file)) {
			if readByGo && strings.Contains(line, "github.com") {
				line = modulePath.ReplaceAllString(line, "")
			}

			mentions := strings.Contains(strings.ToLower(line), "lockrun") // much faster than the regexp
			if mentions && foreignAccount.MatchString(line) {
				t.Errorf("%s refers to a GitHub account that is not this project's; write OWNER, or take the name from the runner: %s", file, line)
			}
		}
		return nil
	}))
}
