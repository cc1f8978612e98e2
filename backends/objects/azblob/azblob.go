// Package azblob is the part of package objects that supports azblob:// URLs. It links only Azure's
// authentication code.
package azblob

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/azureauth"
	"github.com/lockrun/lockrun/backends/objects/internal/bucket"
)

// Open returns the store for an azblob:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	return bucket.Open(u, o, bucket.Logins{Azure: azureauth.Azure})
}
