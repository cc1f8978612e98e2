// Package notification embeds a changed document in its change notification, which saves a waiting
// run one round trip.
//
// Notification channels have weaker access control than data: any user of a PostgreSQL database can
// LISTEN and NOTIFY, and Redis channels are shared by all databases. The document is therefore
// encrypted with a key derived from its previous version, a random string known only to clients
// that can read the document. No other client can read or forge a notification, and a watcher can
// decrypt only the one that follows the version it has.
package notification

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/documents"
)

type awaitedKey struct{}

// Awaited marks a write that a run may be waiting for. Only such writes are worth the cost of
// sending the document twice.
func Awaited(ctx context.Context) context.Context { return context.WithValue(ctx, awaitedKey{}, true) }

// Seal returns the base64-encoded, encrypted notification payload for written, or "" if none is
// needed. replaced is the document's previous version.
func Seal(ctx context.Context, replaced string, written backends.Item) string {
	if replaced == "" || ctx.Value(awaitedKey{}) == nil {
		return ""
	}

	stamped := append([]byte(written.Version+"\n"), written.Data...)
	sealed := cipherOf(replaced).Seal(nil, nil, stamped, []byte(written.Name))

	return base64.StdEncoding.EncodeToString(sealed)
}

// Open decrypts notice and returns the document that replaced version. It returns false if notice
// is empty or belongs to any other write.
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
	next.Version, next.Data = documents.Unstamp(stamped)

	return next, true
}

func cipherOf(version string) cipher.AEAD {
	key := sha256.Sum256([]byte("lockrun notice " + version))
	block, _ := aes.NewCipher(key[:])              // cannot fail: the key has a valid length
	aead, _ := cipher.NewGCMWithRandomNonce(block) // cannot fail for AES

	return aead
}
