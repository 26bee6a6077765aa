package bucketport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// smallRead is the least that a request asks for. A larger ReadAt fetches only its own bytes.
	smallRead = 128 << 10
	// A download is given up after maxFailures requests in a row have brought no byte.
	maxFailures  = 3
	failurePause = 100 * time.Millisecond
)

// Reader reads one version of an object in ranges, and continues a download that breaks off. Only ReadAt may be called
// concurrently.
type Reader struct {
	ctx    context.Context
	bucket Ranger
	object bucket.Object
	ahead  int64 // the most bytes in window
	offset int64 // of the next Read
	// rest is the open response from which Read continues, or nil. Its next byte is at offset.
	rest io.ReadCloser

	mu     sync.Mutex // guards the fields below, and is held while the window is fetched
	window []byte
	start  int64 // of the window
}

// NewReader returns a reader of a listed object, which keeps up to ahead bytes in memory. It does no I/O.
func NewReader(ctx context.Context, b Ranger, object bucket.Object, ahead int64) *Reader {
	return &Reader{ctx: ctx, bucket: b, object: object, ahead: max(ahead, smallRead)}
}

// OpenReader is like NewReader for an object that has not been listed. It fetches the first bytes.
func OpenReader(ctx context.Context, b Ranger, key string, ahead int64) (*Reader, error) {
	r := NewReader(ctx, b, bucket.Object{Key: key}, ahead)
	body, object, err := b.OpenRange(ctx, key, 0, r.ahead)
	if err != nil {
		return nil, r.describe(err)
	}
	defer body.Close()
	r.object = object
	r.window = make([]byte, min(r.ahead, object.Size))
	n, _ := io.ReadFull(body, r.window) // a later read fetches what is missing
	r.window = r.window[:n]
	return r, nil
}

// Read fetches the first bytes with a request of their own, because many callers want no more. It takes all others from
// one response.
func (r *Reader) Read(p []byte) (n int, err error) {
	if r.offset >= r.object.Size {
		return 0, io.EOF
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.offset == 0 && len(r.held(0)) == 0 {
		if err := r.moveWindow(0, smallRead); err != nil {
			return 0, err
		}
	}
	if r.rest == nil {
		n = copy(p, r.held(r.offset))
	}
	if n == 0 && len(p) > 0 {
		n, err = r.retry(func() (int, error) { return r.readRest(p) })
	}
	r.offset += int64(n)
	return n, err
}

// readRest reads from r.rest, which it opens if necessary. After an error, the next call opens it again.
func (r *Reader) readRest(p []byte) (n int, err error) {
	if r.rest == nil {
		if r.rest, err = r.open(r.offset, r.object.Size-r.offset); err != nil {
			return 0, err
		}
	}
	n, err = io.ReadFull(r.rest, p[:min(int64(len(p)), r.object.Size-r.offset)])
	if err != nil {
		r.closeRest()
	}
	return n, err
}

func (r *Reader) closeRest() {
	if r.rest != nil {
		_ = r.rest.Close() // nothing more is wanted from it
		r.rest = nil
	}
}

// Seek implements io.Seeker.
func (r *Reader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += r.offset
	case io.SeekEnd:
		offset += r.object.Size
	}
	if offset < 0 {
		return 0, fs.ErrInvalid
	}
	if offset != r.offset {
		r.closeRest()
	}
	r.offset = offset
	return offset, nil
}

// ReadAt implements io.ReaderAt.
func (r *Reader) ReadAt(p []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, fs.ErrInvalid
	}
	wanted := p[:max(0, min(int64(len(p)), r.object.Size-offset))]
	n, err := r.readWindow(wanted, offset)
	if err == nil {
		err = r.fetch(wanted[n:], offset+int64(n))
	}
	switch {
	case err != nil:
		return n, err
	case len(wanted) < len(p):
		return len(wanted), io.EOF
	}
	return len(p), nil
}

// readWindow copies the beginning of p from the window. If little is missing then, it moves the window and copies the rest.
func (r *Reader) readWindow(p []byte, offset int64) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := copy(p, r.held(offset))
	if missing := len(p) - n; missing == 0 || missing >= smallRead {
		return n, nil
	}
	offset += int64(n)
	length := int64(smallRead)
	if isSequential := offset == r.start+int64(len(r.window)); isSequential {
		length = min(max(2*int64(len(r.window)), length), r.ahead)
	}
	start := max(0, min(offset, r.object.Size-smallRead)) // a footer is read backwards from the end
	if err := r.moveWindow(start, length); err != nil {
		return n, err
	}
	return n + copy(p[n:], r.held(offset)), nil
}

// held returns the bytes from offset that are in memory. The caller holds r.mu.
func (r *Reader) held(offset int64) []byte {
	if offset < r.start || offset >= r.start+int64(len(r.window)) {
		return nil
	}
	return r.window[offset-r.start:]
}

// moveWindow fetches up to length bytes from start. The caller holds r.mu.
func (r *Reader) moveWindow(start, length int64) error {
	size := int(min(length, r.object.Size-start))
	r.window = slices.Grow(r.window[:0], size)
	if err := r.fetch(r.window[:size], start); err != nil {
		return err
	}
	r.window = r.window[:size]
	r.start = start
	return nil
}

// fetch fills p with the bytes from offset.
func (r *Reader) fetch(p []byte, offset int64) error {
	for len(p) > 0 {
		n, err := r.retry(func() (int, error) { return r.request(p, offset) })
		if err != nil {
			return err
		}
		p = p[n:]
		offset += int64(n)
	}
	return nil
}

// retry calls download until it brings some bytes, and returns their number.
func (r *Reader) retry(download func() (int, error)) (int, error) {
	for failures := 1; ; failures++ {
		n, err := download()
		if n > 0 {
			return n, nil
		}
		isFinal := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errReplaced) || batch.KindOf(err) == batch.Permanent
		if isFinal || failures == maxFailures {
			return 0, r.describe(err)
		}
		if err := delay.Sleep(r.ctx, failurePause); err != nil {
			return 0, err
		}
	}
}

// request sends one request for the bytes of p, and returns how many have arrived.
func (r *Reader) request(p []byte, offset int64) (int, error) {
	body, err := r.open(offset, int64(len(p)))
	if err != nil {
		return 0, err
	}
	defer body.Close()
	return io.ReadFull(body, p)
}

var errReplaced = errors.New("the object was replaced while it was read")

// open requests a range of the reader's version of the object.
func (r *Reader) open(offset, length int64) (io.ReadCloser, error) {
	body, now, err := r.bucket.OpenRange(r.ctx, r.object.Key, offset, length)
	if err != nil {
		return nil, err
	}
	if now.Version != r.object.Version || now.Size != r.object.Size {
		_ = body.Close() // it was not read
		return nil, errReplaced
	}
	return body, nil
}

// describe returns the error of a failed download. It never wraps io.EOF, which a caller would take for the end of the
// object.
func (r *Reader) describe(err error) error {
	isEnd := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &fs.PathError{Op: "read", Path: r.object.Key, Err: err}
	case isEnd, errors.Is(err, errReplaced):
		cause := fmt.Errorf("the download of %s broke off: %s", r.object.Key, err.Error())
		return batch.NewError(batch.Transient, batch.CodeUnavailable, "read", cause, "")
	}
	return err
}

// Stat describes the object.
func (r *Reader) Stat() (fs.FileInfo, error) { return Info{r.object}, nil }

// Close ends the download of Read.
func (r *Reader) Close() error {
	r.closeRest()
	return nil
}

// Info describes an object as a regular file.
type Info struct{ Object bucket.Object }

// Name implements fs.FileInfo.
func (i Info) Name() string { return path.Base(i.Object.Key) }

// Size implements fs.FileInfo.
func (i Info) Size() int64 { return i.Object.Size }

// ModTime implements fs.FileInfo.
func (i Info) ModTime() time.Time { return i.Object.Written }

// Mode implements fs.FileInfo.
func (Info) Mode() fs.FileMode { return 0o444 }

// IsDir implements fs.FileInfo.
func (Info) IsDir() bool { return false }

// Sys implements fs.FileInfo.
func (Info) Sys() any { return nil }

// Version is bucket.Object.Version.
func (i Info) Version() string { return i.Object.Version }
