package file

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/tridentd/tridentd/internal/base/timefmt"
)

// containerReader delivers the header and the records of a Container, each after its length as a big-endian uint32.
type containerReader struct {
	container Container
	file      meteredFile
	size      int64

	header  []string
	next    func() ([]byte, error) // nil while the Container is closed
	records int64                  // the number of records that next has returned
	buf     bytes.Buffer
	err     error
}

const lengthSize = 4

// openContainer returns a reader that the caller must close, even with an error.
func openContainer(container Container, file meteredFile, size int64) (*containerReader, error) {
	c := &containerReader{container: container, file: file, size: size}
	file.memory.add(c)
	file.memory.run(c, func() { c.header, c.err = c.open() })
	c.frame(fmt.Appendf(nil, "%q", timefmt.WithoutLocalMarks(c.header)))
	return c, c.err
}

func (c *containerReader) close() { c.file.memory.remove(c) }

// open starts the Container, and skips the records that have been delivered.
func (c *containerReader) open() (header []string, err error) {
	header, c.next, err = c.container(&c.file, c.size)
	for n := int64(0); n < c.records && err == nil; n++ {
		if _, err = c.next(); errors.Is(err, io.EOF) {
			err = errors.New("the file has changed while it was read")
		}
	}
	return header, err
}

// release frees the memory of the Container.
func (c *containerReader) release() {
	c.file.memory.used.Add(-c.file.used)
	c.next, c.file.used = nil, 0
}

func (c *containerReader) frame(b []byte) {
	c.buf.Write(binary.BigEndian.AppendUint32(c.buf.AvailableBuffer(), uint32(len(b))))
	c.buf.Write(b)
}

// fill buffers at least n bytes, unless the file ends or fails first.
func (c *containerReader) fill(n int) {
	if c.next == nil {
		_, c.err = c.open()
	}
	for c.buf.Len() < n && c.err == nil {
		var rec []byte
		if rec, c.err = c.next(); c.err == nil {
			c.records++
			c.frame(rec)
		}
	}
}

func (c *containerReader) Read(p []byte) (int, error) {
	if c.buf.Len() < len(p) && c.err == nil {
		c.file.memory.run(c, func() { c.fill(len(p)) })
	}
	switch {
	case c.buf.Len() > 0:
		return c.buf.Read(p)
	case errors.Is(c.err, io.EOF):
		return 0, io.EOF
	}
	return 0, corrupt("", c.err)
}
