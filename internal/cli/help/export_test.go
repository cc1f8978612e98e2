package help

import "github.com/lockrun/lockrun/internal/config"

// SetVerbs gives the tests lockrun's table, which they cannot import.
func SetVerbs(all config.Verbs) { manual.Verbs = all }
