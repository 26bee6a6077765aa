package fill

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Writer writes the rows of one state to a staged store, in pieces.
type Writer struct {
	env     *Env
	db      *pebblestate.DB
	name    string
	schemas []state.Schema // set if an executor will open db; otherwise the switch supplies the schema
	asReset bool           // its ledger entries follow those of a replay, and must not count as batches

	// These describe the current piece.
	shards      [][]state.Write
	rows, bytes int
}

// NewWriter returns a writer of the named state.
func NewWriter(env *Env, into *pebblestate.DB, name string) *Writer {
	return &Writer{env: env, db: into, name: name, shards: make([][]state.Write, into.Shards())}
}

// Write adds a write, whose key differs from those since the last Flush. It copies the key and the row.
func (w *Writer) Write(ctx context.Context, op state.Op, key, row []byte) error {
	w.add(op, key, row)
	if !w.env.isFull(w.rows, w.bytes) {
		return nil
	}
	return w.commit(ctx)
}

// Flush commits the remaining writes.
func (w *Writer) Flush(ctx context.Context) error {
	if w.rows == 0 {
		return nil
	}
	return w.commit(ctx)
}

// add adds a write to the piece, and returns its copy of the key.
func (w *Writer) add(op state.Op, key, row []byte) []byte {
	both, shard := slices.Concat(key, row), state.ShardOf(key, len(w.shards))
	w.shards[shard] = append(w.shards[shard], state.Write{Op: op, Key: both[:len(key)], Value: both[len(key):]})
	w.rows++
	w.env.Yielder.row()
	w.bytes += len(both)
	return both[:len(key)]
}

func (w *Writer) commit(ctx context.Context) error {
	set := &state.WriteSet{State: w.name, Shards: w.shards}
	for _, writes := range set.Shards {
		slices.SortFunc(writes, func(a, b state.Write) int { return bytes.Compare(a.Key, b.Key) })
	}
	w.shards = make([][]state.Write, len(w.shards))
	w.rows, w.bytes = 0, 0
	_, last := w.db.Ledger()
	// Without a version, an executor that continues this store would take it for an earlier release's.
	e := txstate.Entry{Txid: last + 1, Reset: w.asReset, Semantics: txstate.CurrentSemantics}
	return w.db.Commit(ctx, []pebblestate.Commit{{Entry: e, Schemas: w.schemas, Sets: []*state.WriteSet{set}}})
}
