// Package gcs is the part of package objects that supports gs:// URLs. It links only Google's
// authentication code.
package gcs

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/googleauth"
	"github.com/lockrun/lockrun/backends/objects/internal/bucket"
)

// Open returns the store for a gs:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	return bucket.Open(u, o, bucket.Logins{Google: googleauth.Google})
}
