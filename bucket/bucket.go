// Package bucket defines the interface to object stores such as S3 that savepoints, sources and sinks use, and opens a
// store by its URL. Importing a package below connect/blob, such as connect/blob/s3, registers its URL scheme.
package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/secret"
)

// Bucket is an object store. Its key space is flat: slashes in keys are only a convention.
//
// An error is either a *batch.Error, which says whether a retry can help, or an error of io/fs. Methods may be called
// concurrently.
type Bucket interface {
	// Objects lists the objects whose keys begin with prefix, in the order of keys.
	Objects(ctx context.Context, prefix string) ([]Object, error)
	// Folders lists the key segments between prefix and the next slash, in order.
	Folders(ctx context.Context, prefix string) ([]string, error)
	// Open reads an object. It returns fs.ErrNotExist if the object does not exist.
	Open(ctx context.Context, key string) (io.ReadCloser, error)
	// Create writes an object atomically. It returns fs.ErrExist if the object exists and the bucket can detect that.
	Create(ctx context.Context, key string, r io.Reader) error
	// Delete removes an object. A missing object is not an error.
	Delete(ctx context.Context, key string) error
	// String returns the bucket's URL for messages, without a key or a trailing slash.
	String() string
	Close() error
}

// Copier is a bucket that can copy an object itself.
type Copier interface {
	Bucket
	// Copy copies an object atomically, replacing the destination. It returns fs.ErrNotExist if the source does not
	// exist.
	Copy(ctx context.Context, to, from string) error
}

// Object describes an object in a bucket.
type Object struct {
	Key     string
	Size    int64
	Written time.Time
	// Version changes whenever the object gets other content, as an ETag does. It is empty if the store has none.
	Version string
}

// Opener opens the bucket at a URL, and returns the part of the URL's path that is a key prefix.
type Opener func(ctx context.Context, u *url.URL) (b Bucket, prefix string, err error)

var drivers struct {
	sync.Mutex
	open map[string]Opener
}

// Register makes open the driver for URLs of a scheme. It panics if the scheme is already registered.
func Register(scheme string, open Opener) {
	drivers.Lock()
	defer drivers.Unlock()
	if drivers.open[scheme] != nil {
		panic("bucket: two drivers for " + scheme + "://")
	}
	if drivers.open == nil {
		drivers.open = map[string]Opener{}
	}
	drivers.open[scheme] = open
}

// Open opens the bucket at a URL. It fails if the bucket does not exist or denies access. REQUIRES: IsURL(where).
func Open(ctx context.Context, where string) (b Bucket, prefix string, err error) {
	open, u, err := driverOf(where)
	if err != nil {
		return nil, "", err
	}
	return open(ctx, u)
}

// Check validates where as a directory path or a bucket URL. It does no I/O.
func Check(where string) error {
	if !IsURL(where) {
		return nil
	}
	_, _, err := driverOf(where)
	return err
}

func driverOf(where string) (Opener, *url.URL, error) {
	refuse := func(remedy, format string, args ...any) error {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "bucket", fmt.Errorf(format, args...), remedy)
	}
	scheme := Scheme(where)
	drivers.Lock()
	open := drivers.open[scheme]
	known := sortedSchemes()
	drivers.Unlock()
	if open == nil {
		have := "none: a program that uses buckets imports github.com/tridentd/tridentd/connect/blob/s3, azure, files or gcs"
		if len(known) > 0 {
			have = strings.Join(known, ", ")
		}
		return nil, nil, refuse("specify a directory, or a bucket URL with a supported scheme", "%s: buckets of kind %s:// aren't known (known: %s)", Redacted(where), scheme, have)
	}
	u, err := url.Parse(where)
	if err != nil {
		return nil, nil, refuse("write it as "+scheme+"://bucket/prefix", "the URL of a bucket can't be read: %w", errors.Unwrap(err))
	}
	return open, u, nil
}

// sortedSchemes lists the schemes that have a driver. REQUIRES: drivers is locked.
func sortedSchemes() []string {
	var all []string
	for s := range drivers.open { // order: sorted below
		all = append(all, s+"://")
	}
	slices.Sort(all)
	return all
}

// Scheme returns the scheme of a bucket URL, or "" for a directory path.
func Scheme(where string) string {
	scheme, _, ok := strings.Cut(where, "://")
	if !ok || strings.ContainsAny(scheme, `/\.`) {
		return ""
	}
	return scheme
}

// IsURL reports whether a location is a bucket URL rather than a directory path.
func IsURL(where string) bool { return Scheme(where) != "" }

// Redacted returns a location without the parts that may hold secrets.
func Redacted(where string) string {
	where, _, _ = strings.Cut(where, "?")
	where = secret.MaskPasswords(where) // this also works if the password makes the URL invalid
	if u, err := url.Parse(where); err == nil {
		return u.Redacted()
	}
	return where
}
