// Package bucketport has what file sources and Iceberg tables need from a bucket, beyond the public package bucket.
package bucketport

import (
	"context"
	"io"

	"github.com/tridentd/tridentd/bucket"
)

// Ranger is a bucket that can read a part of an object.
type Ranger interface {
	// OpenRange reads up to length bytes from offset. It also returns the size and the version of the whole object, which
	// must have a byte at offset. It returns fs.ErrNotExist if the object does not exist.
	OpenRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, bucket.Object, error)
}

// Credentials are those of S3, or a shared access signature of Azure.
type Credentials struct {
	AccessKey, SecretKey, SessionToken string
	SAS                                string
}

// Issuer supplies credentials in place of the environment. Its methods are safe for concurrent use.
type Issuer interface {
	// Credentials is called for each request.
	Credentials(ctx context.Context) (Credentials, error)
	// Expire reports that the server has refused the credentials.
	Expire()
}

// Options change how bucket.Open opens a bucket.
type Options struct {
	// Issuer may be nil.
	Issuer Issuer
	// Unchecked skips the listing that checks the access to the bucket.
	Unchecked bool
}

type optionsKey struct{}

// With returns a context that passes options through bucket.Open to the driver.
func With(ctx context.Context, o Options) context.Context {
	return context.WithValue(ctx, optionsKey{}, o)
}

// From returns the options of a context.
func From(ctx context.Context) Options {
	o, _ := ctx.Value(optionsKey{}).(Options)
	return o
}
