// Package cloudauth adds credentials to HTTP requests, and renews them before they expire.
// Credentials are loaded lazily, for the first request.
//
// Each vendor has a subpackage that finds credentials in the same places as the vendor's own tools,
// so that a store links only the SDK that it needs.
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
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// Transport is used for requests to token services and metadata servers.
var Transport = &http.Transport{Proxy: Proxy, DialContext: dial.Dialer{}.DialContext, DisableKeepAlives: true}

// Proxy returns the proxy from the environment, except for plain HTTP. Only metadata servers use
// plain HTTP, and a proxy would reach its own metadata server instead of this host's.
func Proxy(r *http.Request) (*url.URL, error) {
	if r.URL.Scheme == "http" {
		return nil, nil
	}

	return dial.CheckedProxy(http.ProxyFromEnvironment)(r)
}

// RunProgram runs a credential program and returns its stdout. The program does not inherit the
// job's standard streams. It stays in lockrun's process group, because it would otherwise count as
// part of the job.
func RunProgram(ctx context.Context, env []string, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(cmd.Environ(), env...)
	cmd.WaitDelay = time.Second // the program's children may keep the pipes open

	out, err := cmd.Output()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return out, nil
	}

	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		said := bytes.TrimSpace(exit.Stderr)
		err = fmt.Errorf("%w: %s", err, said[max(0, len(said)-300):]) // the cause is at the end
	}

	return nil, err
}

// Failure returns a *backends.Error whose cause is truncated and reduced to one line of valid
// UTF-8, because it may come from a library or an external program.
func Failure(cause, remedy string, permanent bool) error {
	cause = fmt.Sprintf("%.700s", strings.ToValidUTF8(cause, ""))
	return &backends.Error{Err: reword.Wrap(cause, nil), Remedy: remedy, Permanent: permanent}
}

// LocalError is like [Failure], but for a missing or invalid file or setting on this host. The
// error is permanent and matches backends.ErrLocal.
func LocalError(cause, remedy string) error {
	cause = fmt.Sprintf("%.700s", strings.ToValidUTF8(cause, ""))
	return &backends.Error{Err: reword.Wrap(cause, backends.ErrLocal), Remedy: remedy, Permanent: true}
}

// ProgramFailure describes an error from [RunProgram]. It returns a [LocalError] only if the
// program could not be started, because a program that runs and fails may have found its service
// down.
func ProgramFailure(name string, err error, remedy string) error {
	exit, exited := errors.AsType[*exec.ExitError](err)
	shellCannot := exited && (exit.ExitCode() == 126 || exit.ExitCode() == 127)

	cause := name + " failed: " + err.Error()
	if shellCannot || errors.As(err, new(*exec.Error)) || errors.As(err, new(*os.PathError)) {
		return LocalError(cause, remedy)
	}
	return Failure(cause, remedy, true)
}

// IsRefusal reports whether a token service's HTTP status is a rejection that a retry would not
// fix.
func IsRefusal(status int) bool {
	return status == http.StatusBadRequest || status == http.StatusUnauthorized || status == http.StatusForbidden
}

// CannotOpen adds the operation and the store's name to an error from [Failure] or [LocalError].
func CannotOpen(u *backends.URL, err error) error {
	if known, ok := errors.AsType[*backends.Error](err); ok {
		known.Op, known.Backend = "open the store", u.String()
	}

	return err
}

// Unreadable reports whether path names a file that is missing or too large, or that this user may
// not read.
func Unreadable(path string) bool {
	return path != "" && (unix.Access(path, unix.R_OK) != nil || secret.CheckSize(path) != nil)
}

// TokenFile is the path of a file that contains a token. Unlike the AWS SDK's equivalent, it
// tolerates a trailing newline.
type TokenFile string

func (f TokenFile) GetIdentityToken() ([]byte, error) {
	text, err := secret.ReadFile(string(f))
	return bytes.TrimSpace(text), err
}

func (f TokenFile) GetToken() (string, error) {
	text, err := f.GetIdentityToken()
	return string(text), err
}
