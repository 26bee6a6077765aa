package store

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// RangeDriver is a Driver that can read a part of an object.
type RangeDriver interface {
	// OpenRange requests length bytes from offset. It also returns the header Content-Range of the response.
	OpenRange(ctx context.Context, key string, offset, length int64) (r io.ReadCloser, contentRange string, err error)
}

var _ bucketport.Ranger = (*Bucket)(nil)

// OpenRange implements bucketport.Ranger.
func (b *Bucket) OpenRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, int64, error) {
	d, ok := b.driver.Driver.(RangeDriver)
	if !ok {
		return nil, 0, b.describe("read a part of", key, errors.ErrUnsupported)
	}
	if err := b.checkKeys("read", key); err != nil {
		return nil, 0, err
	}
	w := newWatchdog(ctx, maxSilence)
	body, contentRange, err := d.OpenRange(w.ctx, b.root+key, offset, length)
	if err != nil {
		return nil, 0, b.failedOn(ctx, "read", key, w.end(err))
	}
	w.pause()
	r := &reader{download{body, w}, b, key}

	var first, last, size int64
	if _, err := fmt.Sscanf(contentRange, "bytes %d-%d/%d", &first, &last, &size); err != nil || first != offset {
		wrong := fmt.Errorf("the server answered a read from byte %d with the range %q", offset, contentRange)
		return nil, 0, errors.Join(transient(b.describe("read", key, wrong)), r.Close())
	}
	b.succeeded("read")
	return r, size, nil
}
