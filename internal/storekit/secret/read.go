package secret

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// firstReadTimeout is generous because the file may be a pipe from a secret manager.
const firstReadTimeout = time.Minute

// ReadFile is [ReadWithin] with limits that suit certificates, keys and tokens.
func ReadFile(path string) ([]byte, error) { return ReadWithin(path, maxFile, firstReadTimeout) }

// ReadWithin is [ReadAtMost] with a timeout, for a pipe without a writer or a file system that
// hangs. Neither read can be interrupted, so a timeout leaks a goroutine. The timeout error
// satisfies os.IsTimeout.
func ReadWithin(path string, limit int64, timeout time.Duration) ([]byte, error) {
	var data []byte
	done := make(chan error, 1)
	go func() {
		var err error
		data, err = ReadAtMost(path, limit)
		done <- err
	}()

	select {
	case err := <-done:
		return data, err
	case <-time.After(timeout):
		return nil, &os.PathError{Op: "read", Path: path, Err: timeoutError(timeout)}
	}
}

// ReadAtMost reads a file or pipe, and fails if it has more than limit bytes. All errors are of
// type *os.PathError.
func ReadAtMost(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, limit+1))
	if int64(len(data)) > limit {
		return nil, tooLarge(path, limit)
	}

	return data, err
}

// CheckSize returns the error of [ReadFile] if a file that a library is about to read is huge or
// endless. Other problems are left to the library, and so are pipes, which can be read only once.
func CheckSize(path string) error {
	info, err := os.Stat(path)
	if err == nil && (info.Size() > maxFile || info.Mode()&os.ModeDevice != 0) {
		_, err = ReadFile(path)
		return err
	}

	return nil
}

// ErrTooLarge is matched by the error for a file that exceeds its size limit.
var ErrTooLarge = errors.New("the file is larger")

func tooLarge(path string, limit int64) error {
	return &os.PathError{Op: "read", Path: path, Err: fmt.Errorf("%w than %d MiB", ErrTooLarge, limit>>20)}
}

type timeoutError time.Duration

func (e timeoutError) Error() string { return "timed out after " + time.Duration(e).String() }
func (timeoutError) Timeout() bool   { return true }
