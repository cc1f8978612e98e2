// Package secret reads passwords and authorities again, so that a run that lasts for hours outlives their rotation.
package secret

import (
	"io"
	"os"
	"sync"
	"time"
)

const (
	maxFile     = 8 << 20
	readTimeout = time.Second // for a network file system that hangs
)

// Reread returns what a file holds now, or nil if that cannot be read. It returns nil for anything but a regular file: a pipe
// delivers only once, and may be the job's stdin.
func Reread(path string) []byte {
	if path == "" {
		return nil
	}

	read := make(chan []byte, 1)
	go func() { read <- readRegular(path) }()

	select {
	case text := <-read:
		return text
	case <-time.After(readTimeout):
		return nil
	}
}

func readRegular(path string) []byte {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxFile {
		return nil
	}

	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()

	text, err := io.ReadAll(io.NewSectionReader(file, 0, maxFile))
	if err != nil {
		return nil
	}

	return text
}

// Login is a user and a password. On Redis and NATS, a user without a password may be the secret.
type Login struct{ User, Password string }

// Origin is the config file in which a URL with a password was written.
type Origin struct {
	File string
	Read func() (now Login, found bool) // nil if the URL is from elsewhere
}

// Hidden holds internal state inside an exported type.
type Hidden struct {
	origin Origin
	logins *sync.Map
}

func (h *Hidden) reveal() *Hidden { return h }

// URL is a *backends.URL.
type URL interface{ reveal() *Hidden }

// OriginOf returns where a URL was written.
func OriginOf(u URL) Origin { return u.reveal().origin }

// SetOrigin notes where a URL was written. Copies of the URL keep that.
func SetOrigin(u URL, o Origin) { u.reveal().origin = o }

// ShareLogins makes all stores that are opened from u, or from later copies of u, share their authentication state.
func ShareLogins(u URL) { u.reveal().logins = new(sync.Map) }

// InheritLogins extends that sharing to a URL that a store has derived from its own.
func InheritLogins(derived, from URL) { derived.reveal().logins = from.reveal().logins }

// SharedLogins returns the map in which package logins stores that state, or nil if the state is not shared.
func SharedLogins(u URL) *sync.Map { return u.reveal().logins }
