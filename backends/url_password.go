package backends

import (
	"cmp"
	"io"
	"os"
	"strings"
	"time"
)

const (
	maxPasswordFile     = 1 << 20
	passwordFileTimeout = time.Second // for a network file system that hangs
)

// CurrentPassword returns the password for a login that begins now. It reads PasswordFile again, so that a running job
// outlives a rotation. If the file is missing or empty, as it may be while it is replaced, the result is Password.
func (u *URL) CurrentPassword() string {
	if u.PasswordFile == "" || u.HasPassword {
		return u.Password
	}

	read := make(chan string, 1)
	go func() { read <- rereadPassword(u.PasswordFile) }()

	select {
	case password := <-read:
		return cmp.Or(password, u.Password)
	case <-time.After(passwordFileTimeout):
		return u.Password
	}
}

// rereadPassword returns "" for anything but a regular file. A pipe delivers only once, and may be the job's stdin.
func rereadPassword(path string) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxPasswordFile {
		return ""
	}

	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()

	text, err := io.ReadAll(io.NewSectionReader(file, 0, maxPasswordFile))
	if err != nil {
		return ""
	}

	return TrimPassword(string(text))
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
