// Package blob adapts the buckets of gocloud.dev for savepoints and sinks. Importing it also registers the URLs s3://,
// azblob:// and file:// with package bucket. Package connect/blob/gcs adds gs://.
//
// gocloud.dev links gRPC and OpenTelemetry. A program that only needs the URLs is much smaller if it imports
// connect/blob/s3, connect/blob/azure or connect/blob/files instead.
package blob

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net/url"
	"strconv"
	"time"

	"gocloud.dev/blob"
	_ "gocloud.dev/blob/azureblob" // azblob:// in Open
	_ "gocloud.dev/blob/fileblob"  // file:// in Open
	_ "gocloud.dev/blob/s3blob"    // s3:// in Open
	"gocloud.dev/gcerrors"

	"github.com/tridentd/tridentd/bucket"
	_ "github.com/tridentd/tridentd/connect/blob/azure" // azblob:// in bucket.Open
	_ "github.com/tridentd/tridentd/connect/blob/files" // file:// in bucket.Open
	"github.com/tridentd/tridentd/connect/blob/internal/store"
	_ "github.com/tridentd/tridentd/connect/blob/s3" // s3:// in bucket.Open
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// Open opens the bucket at a URL with the driver that is registered with gocloud.dev for its scheme, and checks that the
// bucket is accessible. It returns the URL's path as the prefix of keys. Pass it to bucket.Register to add a scheme.
func Open(ctx context.Context, u *url.URL) (bucket.Bucket, string, error) {
	b, prefix, err := store.Dialer(func(ctx context.Context, u *url.URL) (store.Driver, error) {
		b, err := blob.OpenBucket(ctx, u.String())
		return driver{b}, err
	}).Open(ctx, u)
	if err != nil {
		return nil, prefix, err
	}
	return &Bucket{b.(copier)}, prefix, nil
}

// Of adapts an open bucket of gocloud.dev. Messages call it name.
func Of(b *blob.Bucket, name string) *Bucket { return &Bucket{store.New(driver{b}, name)} }

// Bucket implements bucket.Copier with a bucket of gocloud.dev.
type Bucket struct{ copier }

type copier interface {
	bucket.Copier
	bucketport.Ranger
}

// driver implements store.Driver.
type driver struct{ b *blob.Bucket }

func (d driver) Close() error { return d.b.Close() }

func (d driver) List(ctx context.Context, q store.Query) (objects []bucket.Object, prefixes []string, err error) {
	opts := &blob.ListOptions{Prefix: q.Prefix, Delimiter: q.Delimiter}
	if q.Probe {
		_, _, err := d.b.ListPage(ctx, blob.FirstPageToken, 1, opts)
		return nil, nil, err
	}
	for it := d.b.List(opts); ; {
		switch o, err := it.Next(ctx); {
		case errors.Is(err, io.EOF):
			return objects, prefixes, nil
		case err != nil:
			return nil, nil, err
		case o.IsDir:
			prefixes = append(prefixes, o.Key)
		default:
			objects = append(objects, bucket.Object{Key: o.Key, Size: o.Size, Written: o.ModTime, Version: versionOf(o.MD5, o.ModTime)})
		}
	}
}

func (d driver) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	return d.b.NewReader(ctx, key, nil)
}

// OpenRange implements store.RangeDriver. A reader of gocloud.dev does not report a version, so a second request does. It
// comes last, so that it notices an object that was replaced before the download began.
func (d driver) OpenRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, bucket.Object, error) {
	r, err := d.b.NewRangeReader(ctx, key, offset, length, nil)
	if err != nil {
		return nil, bucket.Object{}, err
	}
	now, err := d.b.Attributes(ctx, key)
	if err != nil {
		return nil, bucket.Object{}, errors.Join(err, r.Close())
	}
	return r, bucket.Object{Size: now.Size, Version: versionOf(now.MD5, now.ModTime)}, nil
}

// versionOf returns bucket.Object.Version, because the listings of gocloud.dev have no ETag. md5 may be nil.
func versionOf(md5 []byte, written time.Time) string {
	return cmp.Or(hex.EncodeToString(md5), strconv.FormatInt(written.Unix(), 10))
}

func (d driver) Create(ctx context.Context, key string, r io.Reader) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opts := &blob.WriterOptions{IfNotExist: true, ContentType: store.ContentType, MaxConcurrency: store.Parallel}
	w, err := d.b.NewWriter(ctx, key, opts)
	if err != nil {
		return err
	}
	if _, err = io.Copy(w, r); err != nil {
		cancel() // Close then discards the object
	}
	return cmp.Or(err, w.Close())
}

func (d driver) Copy(ctx context.Context, to, from string) error { return d.b.Copy(ctx, to, from, nil) }

func (d driver) Delete(ctx context.Context, key string) error { return d.b.Delete(ctx, key) }

func (driver) Cause(err error) store.Cause {
	switch gcerrors.Code(err) {
	case gcerrors.NotFound:
		return store.NotFound
	case gcerrors.FailedPrecondition, gcerrors.AlreadyExists:
		return store.Exists
	case gcerrors.PermissionDenied:
		return store.Denied
	case gcerrors.InvalidArgument, gcerrors.Unimplemented:
		return store.Invalid
	case gcerrors.Canceled:
		return store.Canceled
	default:
		return store.S3Cause(err)
	}
}
