package reword

import (
	"errors"
	"io"
	"testing"
)

func TestWrapKeepsTheCauseOnOneLine(t *testing.T) {
	err := Wrap("the server\n said:\tno ", io.EOF)
	if err.Error() != "the server said: no" || !errors.Is(err, io.EOF) {
		t.Errorf("got %q, wrapping %v", err, errors.Unwrap(err))
	}
}
