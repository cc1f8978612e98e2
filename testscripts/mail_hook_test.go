package testscripts

import (
	"fmt"
	"mime"
	"net/mail"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// subjectOfHookMail checks the recipient and the header encoding of a message from mail.sh, and
// returns the decoded subject.
func subjectOfHookMail(t *testing.T, text string) string {
	t.Helper()

	message, err := mail.ReadMessage(strings.NewReader(text))
	testutil.Check(t, err)
	if to := message.Header["To"]; !slices.Equal(to, []string{"ops@example.com"}) {
		t.Errorf("the recipients are %q", to)
	}

	var decoder mime.WordDecoder
	header, _, _ := strings.Cut(text, "\n\n")
	for line := range strings.SplitSeq(header, "\n") {
		decoded, err := decoder.DecodeHeader(line)
		isASCII, tooLong := utf8.RuneCountInString(line) == len(line), decoded != line && len(line) > 76
		if err != nil || !isASCII || tooLong || !utf8.ValidString(decoded) {
			t.Errorf("the header line %q violates RFC 2047", line)
		}
	}

	subject, err := decoder.DecodeHeader(message.Header.Get("Subject"))
	testutil.Check(t, err)
	return subject
}

func TestMailHookEncodesTheSubject(t *testing.T) {
	t.Parallel()

	sendmail := filepath.Join(t.TempDir(), "sendmail")
	testutil.WriteFile(t, sendmail, "cat\n", 0o644)

	for _, key := range []string{"nightly", "übersicht", "=?UTF-8?Q?other?=", strings.Repeat("备份😀", 80)} {
		hook := exec.Command(filepath.Join(repo, "examples/hooks/mail.sh"), "ops@example.com")
		hook.Env = []string{"PATH=" + sandbox.Path(), "SENDMAIL=sh " + sendmail}
		hook.Stdin = strings.NewReader(`{"key":"` + key + `","outcome":"failed","holder":"web-1"}`)

		text, err := hook.Output()
		testutil.Check(t, err)
		if got, want := subjectOfHookMail(t, string(text)), fmt.Sprintf("%.200s", "lockrun: "+key+" failed on web-1"); got != want {
			t.Errorf("the subject is %q, want %q", got, want)
		}
	}
}

func TestHooksNameWhatHappened(t *testing.T) {
	t.Parallel()

	for _, c := range []struct{ event, fields, want string }{
		{"problem", `"outcome":"failed","exit_code":143,"signal":null`, "pay failed on web-1, exit code 143\n"},
		{"problem", `"outcome":"failed","exit_code":143,"signal":"SIGTERM"`, "pay was terminated by SIGTERM on web-1, exit code 143; this is expected during a shutdown"},
		{"problem", `"outcome":"succeeded","reason":"` + reason.Duplicate + `"`, "pay had a duplicate on web-1"},
		{"problem", `"outcome":"failed","signal":"SIGTERM","reason":"` + reason.Duplicate + `"`, "pay had a duplicate on web-1"},
	} {
		hook := exec.Command("sh", "-c", `. "$0"; sentence`, filepath.Join(repo, "examples/hooks/record.sh"))
		hook.Env = []string{"PATH=" + sandbox.Path(), "LOCKRUN_EVENT=" + c.event}
		hook.Stdin = strings.NewReader(`{"key":"pay","holder":"web-1",` + c.fields + `}`)

		if text, err := hook.Output(); err != nil || !strings.HasPrefix(string(text), "lockrun: "+c.want) {
			t.Errorf("for %s, the hooks say %q, %v; want %q", c.fields, text, err, c.want)
		}
	}
}

func TestAfterFailuresAlsoSuppressesASignalledRun(t *testing.T) {
	t.Parallel()

	hook := exec.Command(filepath.Join(repo, "examples/hooks/after-failures.sh"), "3", "echo", "paged")
	hook.Env = []string{"PATH=" + sandbox.Path(), "LOCKRUN_EVENT=problem"}
	hook.Stdin = strings.NewReader(`{"key":"pay","outcome":"failed","signal":"SIGTERM","failures":1}`)

	if text, err := hook.Output(); err != nil || len(text) > 0 {
		t.Errorf("the first of three failures printed %q, %v", text, err)
	}
}
