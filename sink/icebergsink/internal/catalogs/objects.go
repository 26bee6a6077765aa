package catalogs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"sync"
	"time"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// readAhead is how much of an object a small read fetches. Most files of metadata then take one request.
const readAhead = 1 << 20

// object reads an object in a bucket.
type object struct {
	*io.SectionReader
	ranges *ranges
}

func openObject(ctx context.Context, b bucket.Bucket, key string) (iceio.File, error) {
	ranger, ok := b.(bucketport.Ranger)
	if !ok {
		return nil, misconfigured(fmt.Errorf("the driver of %s cannot read a part of an object", b), "import the driver from connect/blob")
	}
	r := &ranges{ctx: ctx, bucket: ranger, key: key}
	var err error
	if r.window, r.size, err = r.fetch(0, readAhead); err != nil {
		return nil, err
	}
	return object{io.NewSectionReader(r, 0, r.size), r}, nil
}

// Read fetches ahead, unlike ReadAt, whose callers jump between the columns of a file.
func (o object) Read(p []byte) (int, error) {
	offset, err := o.Seek(0, io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	held, err := o.ranges.moveWindow(offset)
	if err != nil {
		return 0, err
	}
	return o.SectionReader.Read(p[:min(int64(len(p)), held)])
}

func (object) Close() error { return nil }

func (o object) Stat() (fs.FileInfo, error) {
	return objectInfo{bucket.Object{Key: o.ranges.key, Size: o.Size()}}, nil
}

// ranges reads parts of an object, and keeps one part in memory.
type ranges struct {
	ctx    context.Context
	bucket bucketport.Ranger
	key    string
	size   int64

	mu     sync.Mutex
	start  int64 // of the window
	window []byte
}

// fetch returns up to length bytes from offset, and the size of the object.
func (r *ranges) fetch(offset, length int64) ([]byte, int64, error) {
	body, size, err := r.bucket.OpenRange(r.ctx, r.key, offset, length)
	if errors.Is(err, io.EOF) {
		return nil, 0, r.brokenOff(err)
	}
	if err != nil {
		return nil, 0, err
	}
	defer body.Close()
	part := make([]byte, max(0, min(length, size-offset)))
	if _, err := io.ReadFull(body, part); err != nil {
		return nil, 0, r.brokenOff(err)
	}
	return part, size, nil
}

// brokenOff does not wrap the cause, because a reader would take io.EOF for the end of the file.
func (r *ranges) brokenOff(cause error) error {
	return fmt.Errorf("the download of %s broke off: %s", r.key, cause.Error())
}

// held returns the bytes from offset that are in memory.
func (r *ranges) held(offset int64) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if offset < r.start || offset >= r.start+int64(len(r.window)) {
		return nil
	}
	return r.window[offset-r.start:]
}

// moveWindow makes the window include offset, and returns how many bytes it has from there.
func (r *ranges) moveWindow(offset int64) (int64, error) {
	if held := r.held(offset); len(held) > 0 || offset >= r.size {
		return int64(len(held)), nil
	}
	part, _, err := r.fetch(offset, readAhead)
	if err != nil {
		return 0, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.start, r.window = offset, part
	return int64(len(part)), nil
}

// ReadAt implements io.ReaderAt. REQUIRES: the range is within the object.
func (r *ranges) ReadAt(p []byte, offset int64) (int, error) {
	n := copy(p, r.held(offset))
	if n == len(p) {
		return n, nil
	}
	part, _, err := r.fetch(offset+int64(n), int64(len(p)-n))
	return n + copy(p[n:], part), err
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

// objectInfo implements fs.FileInfo.
type objectInfo struct{ object bucket.Object }

func (i objectInfo) Name() string       { return path.Base(i.object.Key) }
func (i objectInfo) Size() int64        { return i.object.Size }
func (i objectInfo) ModTime() time.Time { return i.object.Written }
func (objectInfo) Mode() fs.FileMode    { return 0o444 }
func (objectInfo) IsDir() bool          { return false }
func (objectInfo) Sys() any             { return nil }
