package pebblestate

import (
	"bufio"
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableWriteBytes go to the file system at once. Pebble would make a system call for every 4 KiB.
const tableWriteBytes = 256 << 10

// tableFile is a new table, which is written from front to back and read only by opening it again.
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
		// Pebble doesn't close what it can't sync, and an open file keeps its room on a full device.
		return errors.Join(err, t.close())
	}
	return then()
}
