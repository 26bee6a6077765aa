package main

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"go.etcd.io/bbolt"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// States returns an engine.Outside that stores the rows of states in the file.
func (f *File) States() States { return States{f} }

// States stores each state in a bucket of its own. Keys and rows are encoded as JSON.
type States struct{ file *File }

// Describe implements engine.Outside.
func (States) Describe(state.Schema) (string, error) { return "a bucket of bbolt", nil }

// Expires implements engine.Outside: rows of old windows stay.
func (States) Expires() bool { return false }

// Open implements engine.Outside.
func (s States) Open(pipeline string, schema state.Schema, _ emitter.Env) (sink.Table, error) {
	name := []byte(pipeline + ".state." + schema.Name)
	return &Table{Sink{file: s.file, name: name, bucket: name, write: replaceRow}}, nil
}

func replaceRow(b *bbolt.Bucket, r *sink.Record) error {
	if r.Value == nil {
		return b.Delete(r.Key)
	}
	return b.Put(r.Key, r.Value)
}

// Table is a Sink whose records replace rows by key. Refill replaces its content as a whole.
type Table struct{ Sink }

// Empty implements sink.Table.
func (t *Table) Empty(context.Context) (empty bool, err error) {
	db, err := t.file.open()
	if err != nil {
		return false, err
	}
	err = db.View(func(tx *bbolt.Tx) error {
		var first []byte
		if b := tx.Bucket(t.bucket); b != nil {
			first, _ = b.Cursor().First()
		}
		empty = first == nil
		return nil
	})
	return empty, failure("empty", err)
}

// Refill implements sink.Table. It uses a single transaction, so an interrupted refill changes nothing.
func (t *Table) Refill(_ context.Context, r sink.Refill) error {
	return t.advance("refill", r.Progress, func(b *bbolt.Bucket) error {
		c := b.Cursor()
		for key, _ := c.First(); key != nil; key, _ = c.Seek(append(slices.Clone(key), 0)) {
			if beganBefore(key, r.Keep) {
				continue
			}
			if err := c.Delete(); err != nil {
				return err
			}
		}
		for row, err := range r.Rows {
			if err == nil {
				err = replaceRow(b, row)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// beganBefore reports whether a key belongs to a window that began before a time, given in nanoseconds since 1970.
func beganBefore(key []byte, nanos int64) bool {
	var k struct {
		Start *time.Time `json:"window_start"`
	}
	return json.Unmarshal(key, &k) == nil && k.Start != nil && k.Start.UnixNano() < nanos
}
