package pebblestate

import (
	"bufio"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableWriteBytes is the size of an SSTable's write buffer. Without it, Pebble would make a system call for every 4
// KiB.
const tableWriteBytes = 256 << 10

// tableFile buffers the writes to a new SSTable. That is safe because Pebble writes the file sequentially, and reopens
// it for reading.
type tableFile struct {
	vfs.File
	w     *bufio.Writer // once it has failed, so does every sync
	close func() error
}

func newTableFile(f vfs.File) *tableFile {
	return &tableFile{File: f, w: bufio.NewWriterSize(f, tableWriteBytes), close: sync.OnceValue(f.Close)}
}

func (t *tableFile) Write(p []byte) (int, error) { return t.w.Write(p) }

func (t *tableFile) Sync() error { return t.flushed(t.File.Sync) }

func (t *tableFile) SyncData() error { return t.flushed(t.File.SyncData) }

func (t *tableFile) SyncTo(length int64) (full bool, err error) {
	err = t.flushed(func() (err error) { full, err = t.File.SyncTo(length); return err })
	return full, err
}

func (t *tableFile) Close() error { return errors.Join(t.w.Flush(), t.close()) }

func (t *tableFile) flushed(then func() error) error {
	if err := t.w.Flush(); err != nil {
		// Pebble does not close a file whose sync fails, and an open file would keep occupying space on a full device.
		return errors.Join(err, t.close())
	}
	return then()
}
