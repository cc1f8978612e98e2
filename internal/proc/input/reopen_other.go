//go:build !linux

package input

import (
	"errors"
	"os"
)

// reopen is unsupported, because opening /dev/fd/N on macOS and the BSDs duplicates the descriptor
// and shares its offset.
func reopen(*os.File, int64) (*os.File, error) { return nil, errors.ErrUnsupported }

func shareOffset(int, int) bool { return false }
