package installed

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzPAMEnvironment checks the parsers of pam_env.conf and /etc/environment.
func FuzzPAMEnvironment(f *testing.F) {
	f.Add("# comment\nexport LANG=\"C.UTF-8\"\nPATH=/bin:\\\n/sbin\n")
	f.Add("A DEFAULT=@{HOME}/bin\nB DEFAULT=\"\" OVERRIDE=${A}:${A}\nA\n")
	f.Add("A DEFAULT=a\n" + strings.Repeat("A DEFAULT=${A}${A}\n", 24))

	f.Fuzz(func(t *testing.T, text string) {
		values := map[string]string{}
		fuzztest.LimitMemory(t, len(text), func() {
			clear(values)
			readPamEnvConf(values, text, Account{name: "user", home: "/home/user"})
			readEnvironment(values, text)
		})

		for name, value := range values {
			if name == "" || strings.Contains(name, "=") || strings.ContainsAny(name+value, "#\n") {
				t.Errorf("the file sets %q to %q", name, value)
			}
		}
	})
}
