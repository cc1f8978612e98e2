package httpclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// Substrings of the error codes that the vendors' SDKs retry regardless of the HTTP status.
var (
	throttleCodes = []string{"Throttl", "ThroughputExceeded", "LimitExceeded", "TooManyRequests", "SlowDown",
		"ServerBusy", "PriorRequestNotComplete"}
	transientCodes = []string{"ABORTED", "ConditionalRequestConflict", "OperationAborted", "RequestTimeout",
		"TransactionInProgress", "ReplicatedWriteConflict"}
)

// loginCodes are the error codes with which AWS and Azure reject expired or revoked credentials.
// Other vendors return status 401.
var loginCodes = []string{"ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId",
	"SignatureDoesNotMatch", "UnrecognizedClient", "InvalidSignature", "AccessDenied", "AuthenticationFailed"}

// writeRefusals are substrings of errors that reject a write even though the user has permission.
// Most have status 403, so only the code or message distinguishes them from a missing permission.
var writeRefusals = []string{
	"quotaexceeded", "quota exceeded", "exceeded quota", "status unknown for quota", "cap exceeded", // exhausted quota
	"write operations are not allowed", "immutable", "retentionpolicynotmet", "underactivehold", "leaseidmissing", // locked bucket
	"admission webhook", "validatingadmissionpolicy", // Kubernetes admission policy
}

func (a *Answer) hasCode(parts []string) bool {
	if a.Status < 300 {
		return false
	}

	code, _ := a.Reason()
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(code, part) })
}

func (a *Answer) refusesLogin() bool {
	// Kubernetes treats a client as anonymous if it has no certificate from a CA that the server
	// accepts.
	anonymous := a.Status == http.StatusForbidden && bytes.Contains(a.Body, []byte("system:anonymous"))

	return a.Status == http.StatusUnauthorized || a.hasCode(loginCodes) || anonymous
}

func (a *Answer) refusesWrites() bool {
	code, text := a.Reason()
	said := strings.ToLower(code + " " + text)

	return slices.ContainsFunc(writeRefusals, func(words string) bool { return strings.Contains(said, words) })
}

func (a *Answer) throttled() bool {
	return a.Status == http.StatusTooManyRequests || a.hasCode(throttleCodes)
}

// busy reports whether the same request may succeed later.
func (a *Answer) busy() bool {
	if a.Status == http.StatusNotImplemented {
		return false
	}

	return a.Status >= 500 || a.Status == http.StatusRequestTimeout || a.throttled() || a.hasCode(transientCodes)
}

// retryDelay honours Retry-After unless that leaves no time for another try, as MinIO's fixed 60
// seconds would. Only the first two delays are shortened, to spare a server that stays overloaded.
func (a *Answer) retryDelay(ctx context.Context, try int) time.Duration {
	seconds, _ := strconv.Atoi(a.Header.Get("Retry-After"))
	delay := time.Duration(seconds)*time.Second + rand.N(min(50*time.Millisecond<<try, time.Second))
	if deadline, ok := ctx.Deadline(); ok && seconds > 0 && try < 2 && delay >= time.Until(deadline) {
		return time.Until(deadline) / 2
	}
	return delay
}

// Fail converts an unexpected response into an *Error.
func (c *HTTP) Fail(a *Answer) error {
	var kind error
	if a.throttled() {
		kind = ErrThrottled
	}

	code, text := a.Reason()
	said := fmt.Sprintf("the server returned %d %s: %s", a.Status, cmp.Or(code, http.StatusText(a.Status)), text)
	said = strings.TrimSuffix(said, ": ")
	if file := c.loginFile(); file != "" && a.refusesLogin() {
		said = reword.TrimPeriod(said) + " (credentials from " + file + ")"
	}

	outage := a.busy() || a.refusesWrites()
	e := &backends.Error{Err: reword.Wrap(said, kind), Permanent: !outage}

	switch {
	case strings.Contains(text, "HTTP request to an HTTPS server"):
		e.Remedy = "use TLS, or correct the port"
	case a.refusesWrites() && !a.busy(): // Help would misread the status as a missing permission
		e.Remedy = "raise the quota, or exempt lockrun's data from the policy or resource lock that blocks the write"
	case c.Help != nil:
		e.Remedy = c.Help(a.Status, code)
	}
	return e
}

// loginFile returns the file that the credentials came from, or "".
func (c *HTTP) loginFile() string {
	if login, knows := c.Login.(interface{ File() string }); knows {
		return login.File()
	}

	return ""
}

// Reason extracts the code and message from an error response. If there is no message, text is the
// beginning of the body.
func (a *Answer) Reason() (code, text string) {
	body := string(a.Body)
	if text = field(body, "message", "Message"); text == "" {
		text = fmt.Sprintf("%.200s", body)
	}

	// __type comes first, because DynamoDB's response can include an item whose key is "reason".
	return field(body, "__type", "reason", "status", "Code"), text
}

// field returns the value of the first of the named fields that occurs in a JSON or XML error body.
func field(body string, names ...string) (value string) {
	for _, name := range names {
		if _, rest, found := strings.Cut(body, "<"+name+">"); found {
			value, _, _ = strings.Cut(rest, "<")
			return html.UnescapeString(value)
		}
		if _, rest, found := strings.Cut(body, `"`+name+`"`); found {
			_ = json.NewDecoder(strings.NewReader(strings.TrimLeft(rest, ": \n"))).Decode(&value) // "" if it is not a string
			return value
		}
	}
	return ""
}
