// Package bucket defines stores of objects, S3 and its like, as savepoints and sinks need them, and finds the one that a URL names.
// Importing a package below connect/blob, such as connect/blob/s3, registers its URL scheme.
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
	"github.com/tridentd/tridentd/internal/secret"
)

// Bucket is a store of objects, flat but for what slashes in keys mean to people.
//
// An error is a *batch.Error that says whether trying again can help, or one of io/fs's. Methods may be called at once.
type Bucket interface {
	// Objects lists the objects whose keys begin with prefix, in the order of keys.
	Objects(ctx context.Context, prefix string) ([]Object, error)
	// Folders lists what stands in keys between prefix and the next slash, in order.
	Folders(ctx context.Context, prefix string) ([]string, error)
	// Open reads an object; fs.ErrNotExist if there is none.
	Open(ctx context.Context, key string) (io.ReadCloser, error)
	// Create writes an object, all of it or nothing; fs.ErrExist if there is one, where the bucket can tell.
	Create(ctx context.Context, key string, r io.Reader) error
	// Delete removes an object; none of that key is fine.
	Delete(ctx context.Context, key string) error
	// String names the bucket for people, as the URL up to its keys, without a slash in the end.
	String() string
	Close() error
}

// Copier is a bucket that makes an object of another one by itself.
type Copier interface {
	Bucket
	// Copy makes all of the object or nothing, in the place of what is there; fs.ErrNotExist if there is none to copy.
	Copy(ctx context.Context, to, from string) error
}

// Object is one of a bucket's.
type Object struct {
	Key     string
	Size    int64
	Written time.Time
}

// Opener opens the bucket that a URL names, and tells what part of the URL's path is a prefix of keys.
type Opener func(ctx context.Context, u *url.URL) (b Bucket, prefix string, err error)

var drivers struct {
	sync.Mutex
	open map[string]Opener
}

// Register has URLs of a scheme opened by open. A scheme has one driver: registering it again panics.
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

// Open opens the bucket that a URL names. One that isn't there, or refuses us, is an error. REQUIRES: IsURL(where).
func Open(ctx context.Context, where string) (b Bucket, prefix string, err error) {
	open, u, err := driverOf(where)
	if err != nil {
		return nil, "", err
	}
	return open(ctx, u)
}

// Check tells whether where can name a place, a folder or a bucket, without asking anybody.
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
		return nil, nil, refuse("name a folder, or a bucket by a URL whose kind is known", "%s: buckets of kind %s:// aren't known (known: %s)", Redacted(where), scheme, have)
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

// Scheme is that of a bucket's URL; empty for the path of a folder.
func Scheme(where string) string {
	scheme, _, ok := strings.Cut(where, "://")
	if !ok || strings.ContainsAny(scheme, `/\.`) {
		return ""
	}
	return scheme
}

// IsURL tells a bucket's URL from the path of a folder.
func IsURL(where string) bool { return Scheme(where) != "" }

// Redacted is what names a place, without what might be secret in it.
func Redacted(where string) string {
	where, _, _ = strings.Cut(where, "?")
	where = secret.MaskPasswords(where) // also where the password keeps the URL from being parsed
	if u, err := url.Parse(where); err == nil {
		return u.Redacted()
	}
	return where
}
