package logins

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// account simulates a server that accepts one password, and a host that logs in with a password
// file.
type account struct {
	t     *testing.T
	ctx   context.Context
	gate  *Gate
	file  string
	began time.Time

	mu       sync.Mutex
	password string
	refused  []string // like "old at 10s"
}

func newAccount(t *testing.T, atServer, onHost string) *account {
	a := &account{t: t, ctx: t.Context(), file: filepath.Join(t.TempDir(), "db.pass"), began: time.Now(), password: atServer}
	a.write(onHost)
	a.gate = New(&backends.URL{User: "u", Password: onHost, PasswordFile: a.file})

	return a
}

func (a *account) write(password string) {
	if err := os.WriteFile(a.file, []byte(password+"\n"), 0o600); err != nil {
		a.t.Fatal(err)
	}
}

func (a *account) logIn() error {
	return a.gate.Do(a.ctx, "server", func(as secret.Login) error {
		at := time.Since(a.began).Truncate(5 * time.Second)
		time.Sleep(10 * time.Millisecond)

		a.mu.Lock()
		defer a.mu.Unlock()

		if as.Password == a.password {
			return nil
		}
		a.refused = append(a.refused, fmt.Sprint(as.Password, " at ", at))
		return backends.ErrLogin
	})
}

// keepTrying logs in on ten connections each second for d, and returns the number of failures.
func (a *account) keepTrying(d time.Duration) (failed int) {
	for range d / time.Second {
		errs := make([]error, 10)
		for i := range errs {
			go func() { errs[i] = a.logIn() }()
		}

		time.Sleep(time.Second)
		synctest.Wait()
		failed += len(slices.DeleteFunc(errs, func(err error) bool { return err == nil }))
	}

	return failed
}

func (a *account) wantRefused(want string) {
	a.t.Helper()

	if got := strings.Join(a.refused, ", "); got != want {
		a.t.Errorf("the server refused %s, want %s", got, want)
	}
}

func TestAWrongPasswordIsRarelySent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAccount(t, "new", "old")

		a.keepTrying(4 * time.Minute)
		a.wantRefused("old at 0s, old at 10s, old at 1m50s, old at 2m50s, old at 3m50s")

		if err := a.logIn(); !errors.Is(err, backends.ErrLogin) || !strings.Contains(err.Error(), a.file) {
			t.Errorf("with the old password: got %v, want ErrLogin naming the password file", err)
		}

		a.write("new")
		if err := a.logIn(); err != nil {
			t.Errorf("with the new password: %v", err)
		}
	})
}

func TestOldPasswordIsUsedUntilTheServerChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAccount(t, "old", "old")

		a.write("new")
		failed := a.keepTrying(5 * time.Second)

		a.password = "new"
		if err := a.logIn(); err != nil || failed > 0 {
			t.Errorf("%d logins failed before the server's password changed; the login after the change returned %v", failed, err)
		}
		a.wantRefused("new at 0s, old at 5s")
	})
}

func TestNewPasswordIsRetriedUntilTheServerChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAccount(t, "old", "new")
		a.keepTrying(100 * time.Second)

		a.password = "new"
		a.keepTrying(15 * time.Second)
		if err := a.logIn(); err != nil {
			t.Error(err)
		}
	})
}

func TestADeadConnectionDoesNotBlockOtherLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAccount(t, "right", "right")
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()

		go a.gate.Do(ctx, "server", func(secret.Login) error { <-ctx.Done(); return ctx.Err() })
		synctest.Wait()

		if err := a.logIn(); err != nil || time.Since(a.began) > 2*time.Second {
			t.Errorf("%v after %v", err, time.Since(a.began))
		}
	})
}

func TestANewCertificateIsTriedImmediately(t *testing.T) {
	a := newAccount(t, "", "first certificate")
	a.gate = New(&backends.URL{User: "u", Query: map[string][]string{"cert": {a.file}}})

	a.password = "never"
	_, _ = a.logIn(), a.logIn()
	a.write("second certificate")
	_ = a.logIn()

	if len(a.refused) != 2 {
		t.Errorf("the server refused %q", a.refused)
	}
}

func TestRejectedOldPasswordAdvancesOnlyTheSecondAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAccount(t, "old", "new")
		a.keepTrying(15 * time.Second)

		a.write("old")
		a.keepTrying(5 * time.Second)

		a.write("new")
		a.password = "neither"
		a.keepTrying(5 * time.Second)
		a.wantRefused("new at 0s, new at 10s, old at 20s")
	})
}

func TestARejectedPasswordIsRetriedBeforeADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAccount(t, "new", "old")
		a.ctx = backoff.WithDeadline(backoff.WithDeadline(a.ctx, 29*time.Second), 40*time.Second)

		a.keepTrying(150 * time.Second)
		a.wantRefused("old at 0s, old at 10s, old at 25s, old at 2m0s")
	})
}

func TestAReopenedStoreSharesItsGates(t *testing.T) {
	u := &backends.URL{User: "u", Password: "p"}
	secret.ShareLogins(u)
	copied := *u

	if New(u) != New(&copied) || ForServer(u, "a") != ForServer(&copied, "a") {
		t.Error("a second instance has its own gate")
	}
	if ForServer(u, "a") == ForServer(u, "b") {
		t.Error("two servers share a gate")
	}
}
