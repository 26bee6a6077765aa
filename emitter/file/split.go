package file

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// Split passes the records of some content to yield, as the source would read them from a complete file. If yield returns
// a *batch.Error with the offset of a record, Split adds that record's line. CSV with only a header line gives one chunk
// without records.
func (s Source) Split(content []byte, framing emitter.Framing, yield func(*batch.Chunk) error) error {
	ctx := context.Background() // it does no I/O
	r := s.reading(framing)
	r.tree = inMemory{content: content}
	c := r.newCutter("", nil)
	defer c.detach() //nolint:errcheck // nothing was written
	c.unhashed = true
	for {
		b, err := c.cut(ctx, final)
		switch isEnd := errors.Is(err, io.EOF); {
		case isEnd && c.next == 0 && c.header != nil:
			return yield(&batch.Chunk{Fields: c.header})
		case isEnd:
			return nil
		case err != nil:
			return err
		}
		err = b.yield(ctx, batch.Range{End: b.next()}, yield)
		if e, ok := errors.AsType[*batch.Error](err); ok && b.base <= e.Offset && e.Offset < b.next() {
			e.Line = b.line(e.Offset)
		}
		if err != nil {
			return err
		}
		b.recycle()
	}
}

// inMemory is a tree in which every path has the same content. It has only the methods that a cutter calls.
type inMemory struct {
	filetree.Tree
	content []byte
}

func (m inMemory) Stat(string) (fs.FileInfo, error) { return m.open().Stat() }

func (m inMemory) Open(string) (filetree.File, error) { return m.open(), nil }

func (m inMemory) open() memoryFile { return memoryFile{bytes.NewReader(m.content)} }

type memoryFile struct{ *bytes.Reader }

func (f memoryFile) Stat() (fs.FileInfo, error) {
	return bucketport.Info{Object: bucket.Object{Size: f.Size()}}, nil
}

func (memoryFile) Close() error { return nil }
