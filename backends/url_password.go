package backends

import (
	"cmp"
	"strings"

	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// CurrentPassword returns the password to use for a new connection. It rereads PasswordFile, so
// that a running job survives a password rotation. If the file is missing or empty, as it may be
// during a rotation, it returns Password.
func (u *URL) CurrentPassword() string {
	if u.PasswordFile == "" || u.HasPassword {
		return u.Password
	}

	return cmp.Or(TrimPassword(string(secret.Reread(u.PasswordFile))), u.Password)
}

// TrimPassword removes the final line break and any trailing blank lines from the contents of a
// password file. Spaces on the password's own line are preserved.
func TrimPassword(text string) string {
	text = strings.TrimPrefix(text, "\uFEFF") // Notepad's byte order mark

	end := len(strings.TrimRight(text, " \t\r\n"))
	if i := strings.IndexAny(text[end:], "\r\n"); i >= 0 {
		return text[:end+i]
	}

	return text
}
