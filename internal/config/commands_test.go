package config_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/cli/commands"
	"github.com/lockrun/lockrun/internal/config"
)

func TestMain(m *testing.M) {
	config.SystemFile = "/nonexistent/lockrun/config.toml" // ignore the host's own config file
	config.AllCommands = commands.Rows()
	os.Exit(m.Run())
}

// A Command refers to its options by name in strings, which the compiler cannot check.
func TestCommandsAndOptionsAreConsistent(t *testing.T) {
	taken := map[string]bool{}
	for _, v := range config.AllCommands {
		named := strings.Fields(v.Options + " " + v.FlagsOnly + " " + v.RequiredStores)
		for name := range v.Variants {
			named = append(named, name)
		}

		for _, name := range named {
			if !slices.ContainsFunc(v.Flags(), func(o *config.Option) bool { return o.Name == name }) {
				t.Errorf("the definition of %s refers to --%s, which the subcommand does not take", v.Name, name)
			}
		}
		for _, o := range v.Flags() {
			taken[o.Name] = true
		}
	}

	for _, o := range config.Options {
		if !taken[o.Name] && !o.Setting {
			t.Errorf("no command takes --%s", o.Name)
		}
	}
}
