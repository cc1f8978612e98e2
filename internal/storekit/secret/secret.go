// Package secret reads and rereads credentials and CA certificates, so that a long run survives
// their rotation. It also keeps the secrets in URLs out of messages.
package secret

import (
	"io"
	"os"
	"sync"
	"time"
)

const (
	maxFile     = 8 << 20
	readTimeout = time.Second // in case a network file system hangs
)

// Reread returns the current contents of a file, or nil if it cannot be read. It returns nil for
// anything but a regular file, because a pipe can be read only once and may be the job's stdin.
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

// Login is a user name and password. On Redis and NATS, User may itself be the secret if Password
// is empty.
type Login struct{ User, Password string }

// Origin identifies the config file that defines a URL with a password.
type Origin struct {
	File string
	Read func() (now Login, found bool) // rereads the credentials; nil if not from a file
}

// Hidden holds internal state inside an exported type.
type Hidden struct {
	origin Origin
	logins *sync.Map
}

func (h *Hidden) reveal() *Hidden { return h }

// URL is a *backends.URL.
type URL interface{ reveal() *Hidden }

// OriginOf returns the origin that SetOrigin recorded in u.
func OriginOf(u URL) Origin { return u.reveal().origin }

// SetOrigin records where u was defined. Later copies of u keep the origin.
func SetOrigin(u URL, o Origin) { u.reveal().origin = o }

// ShareLogins makes all stores that are opened from u, or from later copies of u, share their
// authentication state.
func ShareLogins(u URL) { u.reveal().logins = new(sync.Map) }

// InheritLogins makes derived, a URL that a store has built from its own, share the authentication
// state of from.
func InheritLogins(derived, from URL) { derived.reveal().logins = from.reveal().logins }

// SharedLogins returns the map in which package logins keeps u's authentication state, or nil if
// the state is not shared.
func SharedLogins(u URL) *sync.Map { return u.reveal().logins }
