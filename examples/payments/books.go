package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"time"

	"go.etcd.io/bbolt"

	"github.com/tridentd/tridentd/sink/storesink"
)

// Books is the path of a bbolt file that stands for your accounting system. It appends entries without looking for
// duplicates: package storesink delivers each exactly once.
type Books string

// Progress implements storesink.Store.
func (b Books) Progress(_ context.Context, name string) (text string, err error) {
	err = b.transact(func(progress, _ *bbolt.Bucket) error {
		text = string(progress.Get([]byte(name)))
		return nil
	})
	return text, err
}

// Write implements storesink.Store.
func (b Books) Write(_ context.Context, batch storesink.Batch[Entry]) error {
	return b.transact(func(progress, entries *bbolt.Bucket) error {
		if string(progress.Get([]byte(batch.Name))) != batch.Previous {
			return errors.New("the progress has changed")
		}
		for entry, err := range batch.Values {
			if err != nil {
				return err
			}
			if err := appendEntry(entries, entry); err != nil {
				return err
			}
		}
		return progress.Put([]byte(batch.Name), []byte(batch.Progress))
	})
}

// Values lists the entries in the order in which they were written.
func (b Books) Values(context.Context) (all []Entry, err error) {
	err = b.transact(func(_, entries *bbolt.Bucket) error {
		return entries.ForEach(func(_, text []byte) error {
			var entry Entry
			err := json.Unmarshal(text, &entry)
			all = append(all, entry)
			return err
		})
	})
	return all, err
}

func appendEntry(entries *bbolt.Bucket, entry Entry) error {
	text, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	n, err := entries.NextSequence()
	if err != nil {
		return err
	}
	return entries.Put(binary.BigEndian.AppendUint64(nil, n), text)
}

// transact runs f in one synced transaction. It locks the file only that long, so several processes can share it.
func (b Books) transact(f func(progress, entries *bbolt.Bucket) error) error {
	db, err := bbolt.Open(string(b), 0o600, &bbolt.Options{Timeout: 20 * time.Second})
	if err != nil {
		return err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		progress, err := tx.CreateBucketIfNotExists([]byte("progress"))
		if err != nil {
			return err
		}
		entries, err := tx.CreateBucketIfNotExists([]byte("entries"))
		if err != nil {
			return err
		}
		return f(progress, entries)
	})
	return errors.Join(err, db.Close())
}
