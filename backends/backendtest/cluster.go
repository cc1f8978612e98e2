package backendtest

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// PassesSilentServer checks that a run does not wait for servers of the URL that hang. at opens the store at a list of hosts.
// There are so many that asking one after the other would use up the time.
func PassesSilentServer(t *testing.T, good string, at func(hosts string) backends.Store) {
	t.Helper()

	var hosts []string
	for range 4 {
		hosts = append(hosts, Answering(t, ""))
	}

	list := strings.Join(append(hosts, good), ",")

	var runs sync.WaitGroup
	for range 8 { // some stores begin with a random host
		s, ctx := at(list), Within(t, 12*time.Second)
		runs.Go(func() {
			if _, _, err := s.Load(ctx, "k/x"); err != nil {
				t.Error(err)
			}
		})
	}
	runs.Wait()
}

// OpenWithPasswordFile is Open for a password that comes from a file. rotate puts another one there.
func (d Driver[S]) OpenWithPasswordFile(t *testing.T, url, password string) (s S, rotate func(password string)) {
	t.Helper()

	file := filepath.Join(t.TempDir(), "password")
	rotate = func(password string) {
		if err := os.WriteFile(file, []byte(password+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	rotate(password)

	withFile := Driver[S](func(u *backends.URL, o backends.Options) (backends.Store, error) {
		u.Password, u.PasswordFile = password, file
		return d(u, o)
	})

	return withFile.Open(t, url), rotate
}
