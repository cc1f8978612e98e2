package backends

import (
	"cmp"
	"strings"

	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// CurrentPassword returns the password for a login that begins now. It reads PasswordFile again, so that a running job
// outlives a rotation. If the file is missing or empty, as it may be while it is replaced, the result is Password.
func (u *URL) CurrentPassword() string {
	if u.PasswordFile == "" || u.HasPassword {
		return u.Password
	}

	return cmp.Or(TrimPassword(string(secret.Reread(u.PasswordFile))), u.Password)
}

// TrimPassword returns the text of a password file without the blank lines and the line break at its end.
// Spaces on the password's own line belong to it.
func TrimPassword(text string) string {
	text = strings.TrimPrefix(text, "\uFEFF") // Notepad's byte order mark

	end := len(strings.TrimRight(text, " \t\r\n"))
	if i := strings.IndexAny(text[end:], "\r\n"); i >= 0 {
		return text[:end+i]
	}

	return text
}
