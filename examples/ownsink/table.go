package main

import (
	"context"
	"slices"

	"go.etcd.io/bbolt"

	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/storesink"
)

// States returns an engine.Outside that stores the rows of states in the file.
func (f *File) States() storesink.State { return storesink.NewState("a bucket of bbolt", table{f}) }

// table stores each state in a bucket of its own. It has the method Progress from File.
type table struct{ *File }

// Write implements storesink.Table.
func (t table) Write(_ context.Context, b storesink.Batch[sink.Record]) error {
	return update(t.File, b, []byte(b.Name), func(bucket *bbolt.Bucket) error { return putRows(bucket, b) })
}

// Empty implements storesink.Table.
func (t table) Empty(_ context.Context, name string) (bool, error) {
	var first []byte
	err := t.view([]byte(name), func(bucket *bbolt.Bucket) error {
		first, _ = bucket.Cursor().First()
		return nil
	})
	return first == nil, err
}

// Replace implements storesink.Table.
func (t table) Replace(_ context.Context, b storesink.Batch[sink.Record], keep func(key []byte) bool) error {
	return update(t.File, b, []byte(b.Name), func(bucket *bbolt.Bucket) error {
		c := bucket.Cursor()
		for key, _ := c.First(); key != nil; key, _ = c.Seek(append(slices.Clone(key), 0)) {
			if keep(key) {
				continue
			}
			if err := c.Delete(); err != nil {
				return err
			}
		}
		return putRows(bucket, b)
	})
}

func putRows(bucket *bbolt.Bucket, b storesink.Batch[sink.Record]) error {
	for row, err := range b.Values {
		if err != nil {
			return err
		}
		if row.Value == nil {
			err = bucket.Delete(row.Key)
		} else {
			err = bucket.Put(row.Key, row.Value)
		}
		if err != nil {
			return failure("write", err)
		}
	}
	return nil
}
