// Package objects stores documents as objects in Amazon S3, Google Cloud Storage, Azure Blob
// Storage or a server that is compatible with one of them.
//
// It links the authentication code of all three vendors. The subpackages s3, gcs and azblob each
// link only one vendor's code.
package objects

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/awsauth"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/azureauth"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/googleauth"
	"github.com/lockrun/lockrun/backends/objects/internal/bucket"
)

// Store is a [backends.Store] that uses an object storage bucket.
type Store = bucket.Store

// Open returns the store for an s3://, gs:// or azblob:// URL. It does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	return bucket.Open(u, o, bucket.Logins{AWS: awsauth.AWS, Google: googleauth.Google, Azure: azureauth.Azure})
}
