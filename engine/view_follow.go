package engine

import (
	"context"
	"encoding/hex"
	"errors"
	"iter"
	"reflect"

	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// FollowView yields all rows of a materialized view as of one txid, and then their changes in txid order. It also
// follows a table with a primary key, and the states of pipelines in YAML or Go. T is as for [ReadView].
//
// The Key of a row is an opaque ID, the same as in the HTTP API. Equal rows have different IDs. After each turn of this
// loop, rows equals the view as of d.Txid:
//
//	for d, err := range engine.FollowView[Revenue](ctx, h, "revenue") {
//		if err != nil {
//			return err
//		}
//		if d.Reset {
//			clear(rows)
//		}
//		for _, r := range d.Deleted {
//			delete(rows, r.Key)
//		}
//		for _, r := range d.Rows {
//			rows[r.Key] = r.Value
//		}
//	}
//
// A Delta covers whole batches. Commits never wait for the loop, so one Delta may have the net effect of several
// batches. If the changed rows are not known, as after a migration, when windows expire or in a cluster, it is a Reset.
// Expired is never set. The iteration ends as that of [Reader.Subscribe] does. It also ends with an error if the view
// is removed from the pipeline, or if a Reset exceeds the memory that [ReadView] allows. Changes that exceed it are
// replaced by a Reset.
func FollowView[T any](ctx context.Context, h *Handle, name string) iter.Seq2[Delta[string, T], error] {
	return func(yield func(Delta[string, T], error) bool) {
		f := &follower[T]{h: h, decoder: newViewDecoder[T](h, name)}
		if err := f.follow(ctx, name, yield); err != nil {
			yield(Delta[string, T]{}, h.spell(err))
		}
	}
}

type follower[T any] struct {
	h *Handle
	// These are as of the last reset, because a migration can change the columns.
	schema  state.Schema
	decoder *viewDecoder[T]
}

func (f *follower[T]) follow(ctx context.Context, name string, yield func(Delta[string, T], error) bool) error {
	err := f.h.whenLoaded(ctx, func(answers *query.Answers, snap *pebblestate.Snapshot) error {
		return f.bind(ctx, answers, snap, name)
	})
	if err != nil {
		return err
	}
	w, err := f.h.run.Watch(run.WatchOptions{State: f.schema.Name, MaxBytes: int(min(f.decoder.limit, run.DefaultWatchBytes))})
	if err != nil {
		return err
	}
	defer w.Close()
	for {
		u, err := w.NextReadable(ctx)
		if err != nil {
			return err
		}
		d, err := f.deltaOf(ctx, u)
		u.Snapshot.Close() //nolint:errcheck // it only reads; a slow loop must not delay a shutdown
		if err != nil || !yield(d, nil) {
			return err
		}
	}
}

var errNotStored = errors.New("its rows are computed when they are read, so it has no changes to follow")

// bind finds the view, and matches its columns with T.
func (f *follower[T]) bind(ctx context.Context, answers *query.Answers, snap *pebblestate.Snapshot, name string) error {
	if plainView(answers, name) != nil {
		if plainView(f.h.run.ReadGate().Own(), name) == nil { // an edit has materialized it
			return answers.NotComputed(name)
		}
		return viewError(name, errNotStored, "declare it with CREATE MATERIALIZED VIEW")
	}
	t, err := findView(ctx, answers, snap, name)
	if err != nil {
		return err
	}
	if t.Stream != nil {
		return viewError(name, errNotStored, "keep its rows in a table, and follow that")
	}
	f.schema = t.Schema
	return f.decoder.match(query.Columns(t.Schema))
}

func (f *follower[T]) deltaOf(ctx context.Context, u *run.Update) (Delta[string, T], error) {
	if !u.Reset && len(u.Dropped) == 0 && !query.ChangesPages(&f.schema, u.Keys) {
		d := Delta[string, T]{Txid: u.Snapshot.Txid()}
		err := f.addChanged(ctx, &d, u)
		if !f.decoder.overLimit() {
			return d, err
		}
		// After many deletions, the view may be smaller than its changes.
	}
	d := Delta[string, T]{Txid: u.Snapshot.Txid(), Reset: true}
	err := f.addAll(ctx, &d, u)
	return d, err
}

func (f *follower[T]) addAll(ctx context.Context, d *Delta[string, T], u *run.Update) error {
	f.decoder.size = 0
	snap := u.Snapshot
	if err := f.bind(ctx, run.AnswersOfUpdate(u), snap, f.schema.Name); err != nil {
		return err
	}
	if err := query.CheckListable(ctx, snap, f.schema); err != nil {
		return err
	}
	for row, err := range query.StoredRows(ctx, snap, f.schema) {
		if err != nil {
			return err
		}
		if err := f.add(d, row.Key, row.Value); err != nil {
			return err
		}
	}
	return nil
}

func (f *follower[T]) addChanged(ctx context.Context, d *Delta[string, T], u *run.Update) error {
	f.decoder.size = 0
	for _, key := range u.Keys {
		stored, exists, err := u.Snapshot.Get(ctx, f.schema.Name, key)
		if err != nil {
			return err
		}
		if exists {
			err = f.add(d, key, stored)
		} else {
			err = f.addDeleted(d, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *follower[T]) add(d *Delta[string, T], key, stored []byte) error {
	row, err := f.decoder.decodeStored(f.schema, key, stored)
	if err != nil {
		return err
	}
	id := hex.EncodeToString(key)
	d.Rows = append(d.Rows, Result[string, T]{Key: id, Value: row})
	return f.decoder.reserve(len(id) + resultSize[struct{}]()) // the decoder has counted the value
}

func (f *follower[T]) addDeleted(d *Delta[string, T], key []byte) error {
	id := hex.EncodeToString(key)
	d.Deleted = append(d.Deleted, Result[string, T]{Key: id})
	return f.decoder.reserve(len(id) + resultSize[T]())
}

func resultSize[T any]() int { return int(reflect.TypeFor[Result[string, T]]().Size()) }
