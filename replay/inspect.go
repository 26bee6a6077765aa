package replay

import (
	"context"
	"iter"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Input calls yield with the records that batch o.To read, in partition and offset order. If a partition's records
// differ from what the batch read, none of them is passed, and the error names the partition and range, with
// batch.CodeUnreplayable or a more specific code. Records are valid until yield returns.
func Input(
	ctx context.Context, p *engine.Pipeline, o Options, yield func(p batch.Partition, r *batch.Record) error,
) error {
	pl, err := p.Plan()
	if err != nil {
		return err
	}
	return replay.Input(ctx, pl, replay.Options(o), yield)
}

// Value is one column of a row. Only the members listed here are supported.
//
//	String() string  the value as queries print it; "null" for null
//	IsNull() bool
//
// These panic unless the value is not null and has the matching type, which state.Column.Type names:
//
//	Bool() bool
//	Int() int64
//	Float() float64
//	Decimal() decimal.Decimal
//	Str() string
//	Bytes() []byte
//	Time() time.Time
type Value = value.Value

// Write is what a batch did to one key of a state.
//
//	Schema   state.Schema
//	Key      []Value  as many columns as could be decoded; for a dropped window, its start
//	Op       string   "set", "add", "delete", or "drop window" (all rows whose key begins with Key)
//	Change   []Value  for "add", what is merged into the row
//	Old, New []Value  the values before and after the batch, or nil if there is no row
//	KnownOld bool     Old is known
//	KnownNew bool     New is known
type Write = replay.Write

// Written reports how the writes were obtained.
//
//	Kept      bool        the writes come from the kept changes, which lack values before the batch and sums after
//	                      it; otherwise the batch was rerun
//	Different *Different  the first batch, up to the requested one, that differs from the recording, if any; the
//	                      writes are then those of the rerun
type Written = replay.Written

// Writes calls yield with the writes of batch o.To, ordered by state and key. It reads the kept changes, or else reruns
// the batches up to o.To as Verify does. It does nothing for an entry that NoBatch names.
func Writes(ctx context.Context, p *engine.Pipeline, o Options, yield func(Write) error) (Written, error) {
	pl, err := p.Plan()
	if err != nil {
		return Written{}, err
	}
	return replay.Writes(ctx, pl, replay.Options(o), yield)
}

// NoBatch returns the command that created an entry without reads or writes, such as "migrate (rename a=b)". It returns
// "" for a batch, and for an import, which writes rows as a batch does.
func NoBatch(e *txstate.Entry) string { return replay.NoBatch(e) }

// RowStep is one batch's change to a row.
//
//	Txid          batch.Txid
//	Before, After []byte  encoded values, or nil where there is no row
//	Expired       bool    the row was dropped with its window
type RowStep = replay.RowStep

// Traced says which batches [Trace] has examined.
//
//	From, To batch.Txid  To is From-1 if there was none
//	Kept     bool        their writes were kept in the ledger, so nothing was recomputed
type Traced = replay.Traced

// Trace calls yield, in txid order, for each batch up to o.To that changed the row with an encoded key.
//
// It reads the kept changes if the ledger has them, and otherwise replays from the last copy of the store before
// o.From. It may therefore begin before o.From. It begins later if the ledger was trimmed after o.From, or if a change
// of the pipeline has affected the state. o.Savepoint should restore the newest savepoint in its range. After an error,
// the result says which batches were examined.
//
// It skips the txids at which the state was incomplete, as while a table was suspended. The next complete txid has their
// net change.
func Trace(
	ctx context.Context, p *engine.Pipeline, o Options, name string, key []byte, yield func(RowStep),
) (Traced, error) {
	pl, err := p.Plan()
	if err != nil {
		return Traced{From: 1}, err
	}
	return replay.Trace(ctx, pl, replay.Options(o), name, key, yield)
}

// Change is one key of a state that differs between two stores.
//
//	Schema   state.Schema  in the later store
//	Key      []Value
//	Was, Now []Value       the value columns, each side by its own schema; nil where there is no row
type Change = replay.Change

// Schemas returns a state's schema in each of two snapshots. A snapshot that lacks the state gets the other's schema.
// Different key columns are an error.
func Schemas(was, now *pebblestate.Snapshot, name string) (before, after state.Schema, err error) {
	return replay.Schemas(was, now, name)
}

// Changes lists the keys of a state whose values differ between two snapshots, in key order.
func Changes(ctx context.Context, was, now *pebblestate.Snapshot, name string) iter.Seq2[Change, error] {
	return replay.Changes(ctx, was, now, name)
}
