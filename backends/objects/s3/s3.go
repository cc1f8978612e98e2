// Package s3 is the part of package objects that supports s3:// URLs. It links only AWS's
// authentication code.
package s3

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/awsauth"
	"github.com/lockrun/lockrun/backends/objects/internal/bucket"
)

// Open returns the store for an s3:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	return bucket.Open(u, o, bucket.Logins{AWS: awsauth.AWS})
}
