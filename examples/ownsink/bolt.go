package main

import (
	"context"
	"encoding/binary"
	"errors"

	"go.etcd.io/bbolt"

	"github.com/tridentd/tridentd/sink/storesink"
)

// The buckets of a file. An entry's key is its number, eight bytes, big-endian, from 1 on.
var (
	entriesBucket  = []byte("entries")
	progressBucket = []byte("progress")
)

// To returns a target that appends each value as an entry. Its description omits the path, so the file can be moved.
func (f *File) To() storesink.Target[string] { return storesink.New("bbolt entries", f) }

// Progress implements storesink.Store.
func (f *File) Progress(_ context.Context, name string) (progress string, err error) {
	err = f.view(progressBucket, func(bucket *bbolt.Bucket) error {
		progress = string(bucket.Get([]byte(name)))
		return nil
	})
	return progress, err
}

// Write implements storesink.Store. bbolt keeps a transaction in memory, outside the pipeline's memory limit.
func (f *File) Write(_ context.Context, b storesink.Batch[string]) error {
	return update(f, b, entriesBucket, func(entries *bbolt.Bucket) error {
		for entry, err := range b.Values {
			if err != nil {
				return err
			}
			n, err := entries.NextSequence()
			if err != nil {
				return err
			}
			if err := entries.Put(binary.BigEndian.AppendUint64(nil, n), []byte(entry)); err != nil {
				return failure("write", err)
			}
		}
		return nil
	})
}

// update changes a bucket and stores a batch's progress in one synced transaction, if the previous one is unchanged.
func update[T any](f *File, b storesink.Batch[T], name []byte, change func(*bbolt.Bucket) error) error {
	db, err := f.open()
	if err != nil {
		return err
	}
	return db.Update(func(tx *bbolt.Tx) error {
		progress, err := tx.CreateBucketIfNotExists(progressBucket)
		if err != nil {
			return err
		}
		if string(progress.Get([]byte(b.Name))) != b.Previous {
			return errors.New("the progress has changed")
		}
		if err := progress.Put([]byte(b.Name), []byte(b.Progress)); err != nil {
			return err
		}
		bucket, err := tx.CreateBucketIfNotExists(name)
		if err != nil {
			return err
		}
		return change(bucket)
	})
}
