// Package reword replaces the message of an error without hiding the error from errors.Is.
package reword

import "strings"

// Error is an error with a replaced message.
type Error struct {
	text string
	err  error
}

// Wrap wraps err in an [*Error] whose message is text, collapsed to one line.
func Wrap(text string, err error) error {
	return &Error{strings.Join(strings.Fields(text), " "), err}
}

func (e *Error) Error() string { return e.text }
func (e *Error) Unwrap() error { return e.err }

// TrimPeriod removes the final period from a server's message, because a remedy may follow.
func TrimPeriod(s string) string {
	if t, found := strings.CutSuffix(s, "."); found && !strings.HasSuffix(t, ".") {
		return t
	}
	return s
}
