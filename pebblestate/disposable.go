package pebblestate

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// disposableFS is the file system of a database that is thrown away after any failure. It passes the errors of writes
// to fail, and reports success to Pebble. Pebble could not be closed after some of those errors, and would keep its
// memtables and open files permanently.
type disposableFS struct {
	vfs.FS
	fail func(error)
}

// hide passes an error to fail, and returns nil.
func (d disposableFS) hide(err error) error {
	if err != nil {
		d.fail(err)
	}
	return nil
}

// file wraps the result of opening a file. If that has failed, the file is in memory until it is closed.
func (d disposableFS) file(f vfs.File, err error) (vfs.File, error) {
	if errors.Is(err, pebble.ErrCancelledCompaction) { // not a failure: see fence.hurried
		return nil, err
	}
	if err != nil {
		d.fail(err)
		return vfs.NewMem().Create("discarded", vfs.WriteCategoryUnspecified)
	}
	return disposableFile{f, d}, nil
}

func (d disposableFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.file(d.FS.Create(name, c))
}

func (d disposableFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.file(d.FS.ReuseForWrite(oldname, newname, c))
}

func (d disposableFS) OpenDir(name string) (vfs.File, error) { return d.file(d.FS.OpenDir(name)) }

func (d disposableFS) Rename(oldname, newname string) error {
	return d.hide(d.FS.Rename(oldname, newname))
}

// disposableFile is a file of a disposableFS that is open for writing.
type disposableFile struct {
	vfs.File
	fs disposableFS
}

func (f disposableFile) Write(p []byte) (int, error) {
	_, err := f.File.Write(p)
	return len(p), f.fs.hide(err)
}

func (f disposableFile) Sync() error     { return f.fs.hide(f.File.Sync()) }
func (f disposableFile) SyncData() error { return f.fs.hide(f.File.SyncData()) }
func (f disposableFile) Close() error    { return f.fs.hide(f.File.Close()) }

func (f disposableFile) SyncTo(length int64) (full bool, _ error) {
	full, err := f.File.SyncTo(length)
	return full, f.fs.hide(err)
}
