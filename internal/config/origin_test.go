package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lockrun/lockrun/internal/storekit/secret"
)

func TestAPasswordInAConfigFileIsReadAgain(t *testing.T) {
	dir := t.TempDir()
	put := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	put("db.pass", "moved\n")

	st := Store{Name: "prod", URL: "postgres://u:first@db/jobs", File: filepath.Join(dir, "config.toml")}
	for lines, want := range map[string]secret.Login{
		`url = "postgres://u:second@db/jobs"`:                     {User: "u", Password: "second"},
		"url = 'postgres://u@db/jobs'\npassword_file = 'db.pass'": {User: "u", Password: "moved"},
		`url = "postgres://u:second@elsewhere/jobs"`:              {},
		`url = "postgres://other:second@db/jobs"`:                 {},
		`url = "postgres://u:sec`:                                 {},
	} {
		put("config.toml", "[backends.prod]\n"+lines)

		if got, found := st.Origin().Read(); got != want || found != (want.User != "") {
			t.Errorf("%s: %+v, %v", lines, got, found)
		}
	}
}
