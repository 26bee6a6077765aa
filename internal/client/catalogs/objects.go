package catalogs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// readAhead is how much of an object a small read fetches. Most files of metadata then take one request.
const readAhead = 1 << 20

func openObject(ctx context.Context, b bucket.Bucket, key string) (iceio.File, error) {
	ranger, ok := b.(bucketport.Ranger)
	if !ok {
		return nil, misconfigured(fmt.Errorf("the driver of %s cannot read a part of an object", b), "import the driver from connect/blob")
	}
	r, err := bucketport.OpenReader(ctx, ranger, key, readAhead)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// upload streams a new object to a bucket.
type upload struct {
	*io.PipeWriter
	result func() error // waits for the end of the upload
}

func startUpload(ctx context.Context, b bucket.Bucket, key string) upload {
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		stop := context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
		defer stop()
		err := b.Create(ctx, key, r)
		if errors.Is(err, fs.ErrNotExist) {
			err = misconfigured(fmt.Errorf("there is no bucket %s", b), "create the bucket, or correct storage")
		}
		r.CloseWithError(err)
		done <- err
	}()
	return upload{w, sync.OnceValue(func() error { return <-done })}
}

func (u upload) ReadFrom(r io.Reader) (int64, error) { return io.Copy(u.PipeWriter, r) }

func (u upload) Close() error {
	err := u.PipeWriter.Close()
	return cmp.Or(u.result(), err)
}
