package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// RangeDriver is a Driver that can read a part of an object.
type RangeDriver interface {
	// OpenRange is as in bucketport.Ranger, but need not set the object's key.
	OpenRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, bucket.Object, error)
}

var _ bucketport.Ranger = (*Bucket)(nil)

// OpenRange implements bucketport.Ranger.
func (b *Bucket) OpenRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, bucket.Object, error) {
	d, ok := b.driver.Driver.(RangeDriver)
	if !ok {
		return nil, bucket.Object{}, b.describe("read a part of", key, errors.ErrUnsupported)
	}
	if err := b.checkKeys("read", key); err != nil {
		return nil, bucket.Object{}, err
	}
	w := newWatchdog(ctx, maxSilence)
	body, object, err := d.OpenRange(w.ctx, b.root+key, offset, length)
	if err != nil {
		return nil, bucket.Object{}, b.failedOn(ctx, "read", key, w.end(err))
	}
	w.pause()
	b.succeeded("read")
	object.Key = key
	return &reader{download{body, w}, b, key}, object, nil
}

// RangeResponse returns the results of OpenRange for an HTTP response with the given headers Content-Range and ETag.
func RangeResponse(body io.ReadCloser, offset int64, contentRange, etag string) (io.ReadCloser, bucket.Object, error) {
	var first, last, size int64
	if _, err := fmt.Sscanf(contentRange, "bytes %d-%d/%d", &first, &last, &size); err != nil || first != offset {
		wrong := fmt.Errorf("the server answered a read from byte %d with the range %q", offset, contentRange)
		return nil, bucket.Object{}, errors.Join(wrong, body.Close())
	}
	return body, bucket.Object{Size: size, Version: VersionOf(etag)}, nil
}

// VersionOf returns bucket.Object.Version for an ETag, which some servers quote in responses but not in listings.
func VersionOf(etag string) string { return strings.Trim(etag, `"`) }
