//go:build unix

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
)

// loop is the job written by hand. It keeps all accounts in a Go map, and stores those that have changed, together with
// its position, in one synced Pebble batch. It has no ledger, digests, parallelism or bound on its memory.
type loop struct{ in input }

// positionKey is not the name of a user.
const positionKey = "position"

type entry struct {
	user    string
	account account
	changed bool
}

func (l loop) run(_ context.Context, dir string) (err error) {
	db, err := openStore(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	decoder := codec.JSON[event]().New()
	if err := decoder.Begin(nil); err != nil {
		return err
	}
	entries := map[string]*entry{}
	var changed []*entry
	var record batch.Record
	var e event
	for i := range l.in.records {
		record.Value = l.in.appendRecord(record.Value[:0], i)
		if err := decoder.Decode(&record, &e); err != nil {
			return err
		}
		current := entries[e.User]
		if current == nil {
			current = &entry{user: strings.Clone(e.User)}
			entries[current.user] = current
		}
		current.account = current.account.plus(e)
		if !current.changed {
			current.changed = true
			changed = append(changed, current)
		}
		if next := i + 1; next%l.in.batch == 0 || next == l.in.records {
			if err := commit(db, changed, next); err != nil {
				return err
			}
			changed = changed[:0]
		}
	}
	return nil
}

func commit(db *pebble.DB, changed []*entry, position int64) (err error) {
	b := db.NewBatch()
	defer func() { err = errors.Join(err, b.Close()) }()
	var value []byte
	for _, e := range changed {
		e.changed = false
		value = appendNumbers(value[:0], e.account.Events, e.account.Cents, e.account.LastMs)
		if err := b.Set([]byte(e.user), value, nil); err != nil {
			return err
		}
	}
	if err := b.Set([]byte(positionKey), appendNumbers(nil, position), nil); err != nil {
		return err
	}
	return b.Commit(pebble.Sync)
}

func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(dst, uint64(n))
	}
	return dst
}

func (loop) stored(ctx context.Context, dir string) (_ map[string]account, err error) {
	db, err := openStore(dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	rows, err := db.NewIterWithContext(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()

	accounts := map[string]account{}
	for ok := rows.First(); ok; ok = rows.Next() {
		if string(rows.Key()) == positionKey {
			continue
		}
		var a account
		if _, err := binary.Decode(rows.Value(), binary.BigEndian, &a); err != nil {
			return nil, err
		}
		accounts[string(rows.Key())] = a
	}
	return accounts, nil
}

func openStore(dir string) (*pebble.DB, error) {
	return pebble.Open(dir, &pebble.Options{Logger: errorsOnly{pebble.DefaultLogger}})
}

// errorsOnly drops Pebble's informational messages.
type errorsOnly struct{ pebble.Logger }

func (errorsOnly) Infof(string, ...any) {}
