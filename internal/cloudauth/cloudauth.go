// Package cloudauth adds credentials to HTTP requests. It finds them where the clouds' own programs do, and renews them
// before they expire. It looks for them when the first request is sent.
package cloudauth

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// loginTransport reaches token services and metadata servers.
var loginTransport = &http.Transport{Proxy: loginProxy, DisableKeepAlives: true}

// loginProxy keeps plain HTTP away from proxies. Only metadata servers speak it, and a proxy would ask its own.
func loginProxy(r *http.Request) (*url.URL, error) {
	if r.URL.Scheme == "http" {
		return nil, nil
	}

	return http.ProxyFromEnvironment(r)
}

// runProgram returns what a credential program prints. The program gets none of the job's streams. It stays in
// lockrun's process group, or it would count as a part of the job.
func runProgram(ctx context.Context, env []string, name string, args ...string) ([]byte, error) {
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

// failure returns an error of one line, whatever a library or a program has put into cause.
func failure(cause, remedy string, permanent bool) error {
	cause = fmt.Sprintf("%.700s", strings.ToValidUTF8(cause, ""))
	return &backends.Error{Err: backends.InWords(cause, nil), Remedy: remedy, Permanent: permanent}
}

// isRefusal reports whether a token service that answers with this status will do so again.
func isRefusal(status int) bool {
	return status == http.StatusBadRequest || status == http.StatusUnauthorized || status == http.StatusForbidden
}

// cannotOpen adds the store to an error from failure.
func cannotOpen(u *backends.URL, err error) error {
	if known, ok := errors.AsType[*backends.Error](err); ok {
		known.Op, known.Backend = "open the store", u.String()
	}

	return err
}
