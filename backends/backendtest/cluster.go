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

// PassesSilentServer checks that a store reaches the server good even if other servers in its URL
// hang. The function at opens the store with a comma-separated list of hosts. The list has enough
// hanging servers that trying them sequentially would time out.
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

// OpenWithPasswordFile is like [Driver.Open], but supplies password through a file. The returned
// function rotate writes a new password to that file.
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
