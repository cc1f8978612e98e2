package testserver

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestDatabasesKeepOtherServersTemporaryTables(t *testing.T) {
	for name, start := range map[string]func(TB, MariaDBConfig) *MariaDB{"MariaDB": StartMariaDB, "MySQL": StartMySQL} {
		t.Run(name, func(t *testing.T) {
			// An empty cache makes the server prepare its data too.
			cache := t.TempDir()
			if name == "MySQL" {
				program := fetched(t, "mysql")
				testutil.Check(t, os.Mkdir(filepath.Join(cache, "lockrun-testserver"), 0o755))
				testutil.Check(t, os.Symlink(program, filepath.Join(cache, "lockrun-testserver", filepath.Base(program))))
			}
			t.Setenv("XDG_CACHE_HOME", cache)

			shared := newDir(t)
			table := filepath.Join(shared, "#sql-temptable-1-1-0.MAI")
			testutil.Check(t, os.Chmod(shared, 0o777))
			testutil.Check(t, os.WriteFile(table, nil, 0o666))
			t.Setenv("TMPDIR", shared)

			start(t, MariaDBConfig{})
			if _, err := os.Stat(table); err != nil {
				t.Errorf("another server's temporary table is gone: %v", err)
			}
		})
	}
}

func TestFailedPreparationShowsTheFirstError(t *testing.T) {
	err := runAs("", "sh", "-c", "echo Unknown table; seq 100; exit 1")
	if err == nil || !strings.Contains(err.Error(), "Unknown table") {
		t.Errorf("got %v, want the first line of output", err)
	}
}
