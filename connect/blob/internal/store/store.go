// Package store builds a bucket.Copier from the client of one object store. It has what all stores share: the meaning
// of a bucket's URL, the classification of errors, and the encoding of keys.
package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// Parallel is the number of parts of one object that a Driver uploads at once. It bounds the memory of an upload.
const Parallel = 2

// ContentType is the content type of every object.
const ContentType = "application/octet-stream"

// Driver is the client of one bucket. Its methods are safe for concurrent use, and return the client's own errors.
type Driver interface {
	// List returns the objects that match q and, with a delimiter, the common prefixes, in any order. A prefix
	// may occur more than once.
	List(ctx context.Context, q Query) (objects []bucket.Object, prefixes []string, err error)
	// Open reads an object.
	Open(ctx context.Context, key string) (io.ReadCloser, error)
	// Create writes an object unless it exists. It writes nothing if r fails.
	Create(ctx context.Context, key string, r io.Reader) error
	// Copy copies an object within the bucket, and replaces the destination if it exists.
	Copy(ctx context.Context, to, from string) error
	// Delete removes an object.
	Delete(ctx context.Context, key string) error
	// Cause classifies an error of the other methods.
	Cause(err error) Cause
}

// CredentialCache is a Driver that can obtain new credentials.
type CredentialCache interface {
	// ExpireCredentials makes the next request obtain new credentials, even if the current ones seem to be valid.
	ExpireCredentials()
}

// Query selects what Driver.List returns.
type Query struct {
	Prefix string
	// Delimiter, unless empty, groups the keys that contain it after Prefix into common prefixes, which end with it.
	Delimiter string
	// Probe requests only one page of one entry, to find out whether the bucket is accessible.
	Probe bool
}

// Bucket implements bucket.Copier with a Driver.
type Bucket struct {
	driver watched
	name   string
	root   string   // precedes every key
	home   string   // the prefix below root that the caller uses; the credentials may be limited to it
	worked sync.Map // the names of the operations that have succeeded
}

var _ bucket.Copier = (*Bucket)(nil)

// New returns the bucket of a driver. Messages call it name. Close closes the driver if that is an io.Closer.
func New(d Driver, name string) *Bucket { return &Bucket{driver: watched{d}, name: name} }

// Dialer makes the driver for a URL. It rejects query parameters that it does not know.
type Dialer func(ctx context.Context, u *url.URL) (Driver, error)

// Open is the bucket.Opener for URLs of the form scheme://bucket/prefix.
func (dial Dialer) Open(ctx context.Context, u *url.URL) (bucket.Bucket, string, error) {
	at := *u
	at.Path, at.RawPath = "", ""
	prefix := strings.Trim(u.Path, "/")
	b, err := dial.open(ctx, &at, u.Scheme+"://"+u.Host, strings.TrimPrefix(prefix+"/", "/"))
	return b, prefix, err
}

// OpenAs opens the bucket at u and checks that it is accessible. Messages call it name. The query parameter "prefix"
// precedes every key.
func (dial Dialer) OpenAs(ctx context.Context, u *url.URL, name string) (bucket.Bucket, error) {
	return dial.open(ctx, u, name, "")
}

func (dial Dialer) open(ctx context.Context, u *url.URL, name, home string) (bucket.Bucket, error) {
	at, q := *u, u.Query()
	root := q.Get("prefix")
	q.Del("prefix")
	at.RawQuery = q.Encode()
	d, err := dial(ctx, &at)
	if err != nil {
		return nil, permanent(batch.CodeConfiguration, fmt.Errorf("%s: %w", name, err), remedyURL)
	}
	b := &Bucket{driver: watched{d}, name: name, root: root, home: home}
	if bucketport.From(ctx).Unchecked {
		return b, nil
	}
	switch err := b.probe(ctx); {
	case err == nil:
		b.succeeded("list")
		return b, nil
	case b.cause(err) == NotFound:
		return nil, errors.Join(b.missing(nil), b.Close())
	default:
		return nil, errors.Join(b.failed("open", home, err), b.Close())
	}
}

func (b *Bucket) probe(ctx context.Context) error {
	_, _, err := b.driver.List(ctx, Query{Prefix: b.root + b.home, Probe: true})
	return err
}

// String implements bucket.Bucket.
func (b *Bucket) String() string { return b.name }

// Close implements bucket.Bucket.
func (b *Bucket) Close() error {
	if c, ok := b.driver.Driver.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// Objects implements bucket.Bucket.
func (b *Bucket) Objects(ctx context.Context, prefix string) ([]bucket.Object, error) {
	objects, _, err := b.list(ctx, prefix, "")
	for i := range objects {
		objects[i].Key = strings.TrimPrefix(objects[i].Key, b.root)
	}
	sorting.Sort(objects, func(x, y bucket.Object) int { return strings.Compare(x.Key, y.Key) })
	return objects, err
}

// Folders implements bucket.Bucket.
func (b *Bucket) Folders(ctx context.Context, prefix string) ([]string, error) {
	_, folders, err := b.list(ctx, prefix, "/")
	for i, f := range folders {
		folders[i] = strings.TrimSuffix(strings.TrimPrefix(f, b.root+prefix), "/")
	}
	slices.Sort(folders)
	return slices.Compact(folders), err
}

func (b *Bucket) list(ctx context.Context, prefix, delimiter string) ([]bucket.Object, []string, error) {
	if err := b.checkKeys("list", prefix); err != nil {
		return nil, nil, err
	}
	objects, prefixes, err := b.driver.List(ctx, Query{Prefix: b.root + prefix, Delimiter: delimiter})
	switch {
	case err == nil:
		b.succeeded("list")
		return objects, prefixes, nil
	case b.cause(err) != NotFound:
		return nil, nil, b.failed("list", prefix, err)
	case b.probe(ctx) == nil: // the bucket exists, so an object was deleted during the listing
		return nil, nil, transient(b.describe("list", prefix, err))
	default:
		return nil, nil, b.missing(err)
	}
}

// Open implements bucket.Bucket.
func (b *Bucket) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := b.checkKeys("read", key); err != nil {
		return nil, err
	}
	r, err := b.driver.Open(ctx, b.root+key)
	if err != nil {
		return nil, b.failedOn(ctx, "read", key, err)
	}
	b.succeeded("read")
	return &reader{r, b, key}, nil
}

// reader classifies the errors of an object's content.
type reader struct {
	io.ReadCloser
	bucket *Bucket
	key    string
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = r.bucket.failed("read", r.key, err)
	}
	return n, err
}

// Create implements bucket.Bucket.
func (b *Bucket) Create(ctx context.Context, key string, r io.Reader) error {
	if err := b.checkKeys("write", key); err != nil {
		return err
	}
	src := &source{r: r}
	err := b.driver.Create(ctx, b.root+key, src)
	switch {
	case src.err != nil:
		return src.err
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return b.failed("write", key, err)
	}
	b.succeeded("write")
	return nil
}

// source wraps the input of an upload and remembers its read error, so that Create does not blame the bucket. The
// client gets errSource instead, because clients treat io.ErrUnexpectedEOF as the regular end of the last part and
// would store a truncated object.
type source struct {
	r   io.Reader
	err error
}

var errSource = errors.New("the input of the upload failed")

func (s *source) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	s.err = err
	return 0, errSource
}

// Copy implements bucket.Copier.
func (b *Bucket) Copy(ctx context.Context, to, from string) error {
	if err := b.checkKeys("copy", to, from); err != nil {
		return err
	}
	if err := b.driver.Copy(ctx, b.root+to, b.root+from); err != nil {
		return b.failedOn(ctx, "copy", from, err)
	}
	b.succeeded("copy")
	return nil
}

// Delete implements bucket.Bucket.
func (b *Bucket) Delete(ctx context.Context, key string) error {
	if err := b.checkKeys("delete", key); err != nil {
		return err
	}
	if err := b.driver.Delete(ctx, b.root+key); err == nil {
		b.succeeded("delete")
	} else if err = b.failedOn(ctx, "delete", key, err); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (b *Bucket) checkKeys(op string, keys ...string) error {
	for _, key := range keys {
		if !utf8.ValidString(b.root + key) {
			return permanent(batch.CodeConfiguration, b.describe(op, key, errors.New("the key is not valid UTF-8")), remedyURL)
		}
	}
	return nil
}
