// Package gcs supports Google Cloud Storage. Importing it adds gs://bucket/prefix to the URLs that package connect/blob
// understands. It is a separate package because Google's client is several times as large as all the others.
package gcs

import (
	_ "gocloud.dev/blob/gcsblob" // gs://

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connect/blob"
)

func init() { bucket.Register("gs", blob.Open) }
