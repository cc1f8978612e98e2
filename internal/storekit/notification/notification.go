// Package notification puts a document into the notification of its change, which saves a waiting run one round trip.
//
// A server guards its channels less than its data. Any user of a PostgreSQL database may listen and notify, and the
// channels of Redis are shared by all its databases. So the document is encrypted, and the key is the version that it
// replaces. That is a random word which only those know who may read the document. Nobody else can read a notice or forge
// one, and a watcher can open only the one that follows the version which it has.
package notification

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"

	"github.com/lockrun/lockrun/backends"
)

type awaitedKey struct{}

// Awaited marks a write that a run may be waiting for. No other write is worth sending twice.
func Awaited(ctx context.Context) context.Context { return context.WithValue(ctx, awaitedKey{}, true) }

// Seal returns the notice of a write as base64, or "" if none is needed. replaced is the version before it.
func Seal(ctx context.Context, replaced string, written backends.Item) string {
	if replaced == "" || ctx.Value(awaitedKey{}) == nil {
		return ""
	}

	stamped := append([]byte(written.Version+"\n"), written.Data...)
	sealed := cipherOf(replaced).Seal(nil, nil, stamped, []byte(written.Name))

	return base64.StdEncoding.EncodeToString(sealed)
}

// Open returns the document that has replaced this version. It reports false for any other notice, and for an empty one.
func Open(notice, name, version string) (backends.Item, bool) {
	sealed, err := base64.StdEncoding.DecodeString(notice)
	if err != nil || version == "" {
		return backends.Item{}, false
	}

	stamped, err := cipherOf(version).Open(nil, nil, sealed, []byte(name))
	if err != nil {
		return backends.Item{}, false
	}

	next := backends.Item{Name: name}
	next.Version, next.Data = backends.Unstamp(stamped)

	return next, true
}

func cipherOf(version string) cipher.AEAD {
	key := sha256.Sum256([]byte("lockrun notice " + version))
	block, _ := aes.NewCipher(key[:])              // the key has the right length
	aead, _ := cipher.NewGCMWithRandomNonce(block) // the block is AES

	return aead
}
