package main

import (
	"errors"
	"os"
	"sync"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/tridentd/tridentd/batch"
)

// File is a bbolt file that sinks append entries to. One process has it open at a time: bbolt locks it.
type File struct {
	Path string

	mu sync.Mutex
	db *bbolt.DB // nil: not opened yet
}

// open returns the database, and opens it on the first call.
func (f *File) open() (*bbolt.DB, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.db != nil {
		return f.db, nil
	}
	db, err := bbolt.Open(f.Path, 0o600, &bbolt.Options{Timeout: time.Second})
	if err != nil {
		return nil, failure("open "+f.Path, err)
	}
	f.db = db
	return db, nil
}

// failure classifies an error as transient or permanent, and adds a remedy. Unknown errors are retried.
func failure(op string, err error) error {
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return batch.NewError(batch.Transient, batch.CodeUnavailable, op, errors.New("another process has the file open"), "stop the process that has it open")
	case errors.Is(err, os.ErrPermission):
		return batch.NewError(batch.Transient, batch.CodeUnauthorized, op, err, "let this user read and write the file")
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch):
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, op, err, "specify a bbolt file, or a path that does not exist yet")
	case errors.Is(err, bolterrors.ErrKeyTooLarge), errors.Is(err, bolterrors.ErrValueTooLarge):
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, op, err, "shorten it in the pipeline")
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, op, err, "")
}

// view reads a bucket, if it exists.
func (f *File) view(name []byte, read func(*bbolt.Bucket) error) error {
	db, err := f.open()
	if err != nil {
		return err
	}
	return db.View(func(tx *bbolt.Tx) error {
		if bucket := tx.Bucket(name); bucket != nil {
			return read(bucket)
		}
		return nil
	})
}

// Entries lists what the file holds, in order.
func (f *File) Entries() ([]string, error) { return f.values(entriesBucket) }

func (f *File) values(name []byte) (all []string, err error) {
	err = f.view(name, func(bucket *bbolt.Bucket) error {
		return bucket.ForEach(func(_, v []byte) error {
			all = append(all, string(v))
			return nil
		})
	})
	return all, err
}
