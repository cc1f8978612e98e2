// Package cloudauth adds credentials to HTTP requests, and renews them before they expire. It looks for them when the first
// request is sent.
//
// Each vendor has a package below this one, which finds credentials where the vendor's own programs do. So a store links only
// the SDK that it needs.
package cloudauth

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// Transport reaches token services and metadata servers.
var Transport = &http.Transport{Proxy: Proxy, DialContext: dial.Dialer{}.DialContext, DisableKeepAlives: true}

// Proxy keeps plain HTTP away from proxies. Only metadata servers speak it, and a proxy would ask its own.
func Proxy(r *http.Request) (*url.URL, error) {
	if r.URL.Scheme == "http" {
		return nil, nil
	}

	return dial.CheckedProxy(http.ProxyFromEnvironment)(r)
}

// RunProgram returns what a credential program prints. The program gets none of the job's streams. It stays in
// lockrun's process group, or it would count as a part of the job.
func RunProgram(ctx context.Context, env []string, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(cmd.Environ(), env...)
	cmd.WaitDelay = time.Second // a child of it may keep the pipes open

	out, err := cmd.Output()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return out, nil
	}

	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		said := bytes.TrimSpace(exit.Stderr)
		err = fmt.Errorf("%w: %s", err, said[max(0, len(said)-300):]) // the reason comes last
	}

	return nil, err
}

// Failure returns an error of one line, whatever a library or a program has put into cause.
func Failure(cause, remedy string, permanent bool) error {
	cause = fmt.Sprintf("%.700s", strings.ToValidUTF8(cause, ""))
	return &backends.Error{Err: backends.InWords(cause, nil), Remedy: remedy, Permanent: permanent}
}

// Mistake is a Failure that matches backends.ErrLocal: a file or a setting of this host is missing or wrong.
func Mistake(cause, remedy string) error {
	cause = fmt.Sprintf("%.700s", strings.ToValidUTF8(cause, ""))
	return &backends.Error{Err: backends.InWords(cause, backends.ErrLocal), Remedy: remedy, Permanent: true}
}

// ProgramFailure explains an error of RunProgram. A program that cannot be started is a Mistake. One that runs and fails may
// have found its service down.
func ProgramFailure(name string, err error, remedy string) error {
	exit, exited := errors.AsType[*exec.ExitError](err)
	shellCannot := exited && (exit.ExitCode() == 126 || exit.ExitCode() == 127)

	cause := name + " failed: " + err.Error()
	if shellCannot || errors.As(err, new(*exec.Error)) || errors.As(err, new(*os.PathError)) {
		return Mistake(cause, remedy)
	}
	return Failure(cause, remedy, true)
}

// IsRefusal reports whether a token service that answers with this status will do so again.
func IsRefusal(status int) bool {
	return status == http.StatusBadRequest || status == http.StatusUnauthorized || status == http.StatusForbidden
}

// CannotOpen adds the store to an error from Failure.
func CannotOpen(u *backends.URL, err error) error {
	if known, ok := errors.AsType[*backends.Error](err); ok {
		known.Op, known.Backend = "open the store", u.String()
	}

	return err
}

// Unreadable reports whether path names a file that is missing or too large, or that this user may not read.
func Unreadable(path string) bool {
	return path != "" && (unix.Access(path, unix.R_OK) != nil || secret.CheckSize(path) != nil)
}

// TokenFile is a file with a token. Unlike the SDK's, it may end with a newline.
type TokenFile string

func (f TokenFile) GetIdentityToken() ([]byte, error) {
	text, err := secret.ReadFile(string(f))
	return bytes.TrimSpace(text), err
}

func (f TokenFile) GetToken() (string, error) {
	text, err := f.GetIdentityToken()
	return string(text), err
}
