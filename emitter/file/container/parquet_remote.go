package container

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/names"
)

// Each read of a file in a bucket is a request. So only the declared columns are read, and several pages at a time.

// remoteFile is implemented by the files of a file.Source.
type remoteFile interface {
	// Remote reports whether the file is in a bucket. declared is as in emitter.Content.
	Remote() (declared []string, isRemote bool)
}

// omitOthers marks the columns of a root that no declared name can refer to. It marks none if declared is nil. An omitted
// column keeps its name, so that a file has the same columns whatever the pipeline declares.
func (c *column) omitOthers(declared []string) {
	for _, child := range c.children {
		child.isOmitted = declared != nil && !slices.ContainsFunc(declared, child.isNamedBy)
	}
}

// isNamedBy reports whether a declared name may stand for the column, or for a field within it.
func (c *column) isNamedBy(name string) bool {
	outer, _, _ := strings.Cut(name, ".")
	return names.Similar(name, c.name) || names.Similar(outer, c.name)
}

const (
	// windowBytes is the most that is fetched at once for the small pages of a column.
	windowBytes = 1 << 20
	// headerSlack is how far a window extends beyond its column chunk, because the read of a page's header may.
	headerSlack = 1 << 10
)

// window has the next bytes of a column chunk.
type window struct {
	data  []byte
	start int64
	end   int64 // of the chunk
}

// readAt fills buf, whose range is within the file.
func (w *window) readAt(file *pageSource, buf []byte, offset int64) (err error) {
	if w.start <= offset && offset < w.start+int64(len(w.data)) {
		n := copy(buf, w.data[offset-w.start:])
		buf = buf[n:]
		offset += int64(n)
	}
	if len(buf) == 0 {
		return nil
	}
	size := min(windowBytes, min(w.end+headerSlack, file.size)-offset)
	if int64(len(buf)) >= size {
		return file.readFile(buf, offset)
	}
	if w.data, err = grow(&file.memory, w.data, size); err != nil {
		return err
	}
	w.start = offset
	if err := file.readFile(w.data, offset); err != nil {
		w.data = w.data[:0]
		return err
	}
	copy(buf, w.data)
	return nil
}
