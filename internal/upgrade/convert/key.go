package convert

import (
	"cmp"
	"iter"
	"math"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// stepBytes limits the size of the old rows that are converted in memory before a flush. Each row counts as its length
// plus rowBytes.
const stepBytes, rowBytes = 256 << 10, 64

// keyWriter converts the keys of one exchange, one at a time. The index that it writes shows only the writes of the
// current step. That suffices, because rows arrive in order and a map keeps its first entries in the key's value.
type keyWriter struct {
	*worker
	*forest
	e         *plan.Exchange
	op        plan.Operator
	indexName string
	index     index.Index
	value     *enc.Reader // the rest of the key's old value
	size      int         // the bytes converted in the current step

	// These are for feed.
	context plan.KeyContext
	changes []byte
	stored  []byte // nil if the key has no value
}

// keyTask returns the task for an operator whose keys convert one by one. convert returns the new value, or nil.
func keyTask(e *plan.Exchange, op plan.Operator, convert func(*keyWriter) ([]byte, error)) task {
	name := e.OwnState().Schema.Name
	k := &keyWriter{e: e, op: op, indexName: cmp.Or(e.IndexState(), e.OwnState()).Schema.Name}
	t := task{from: name}
	for _, st := range e.Private() {
		t.writes = append(t.writes, st.Schema)
	}
	t.convert = func(w *worker, row pebblestate.Row) error {
		val, err := k.convertKey(w, row.Key, row.Value, convert)
		if err != nil || val == nil {
			return err
		}
		return w.set(name, row.Key, val)
	}
	return t
}

// convertKey writes the index rows of a key, and returns its new value.
func (k *keyWriter) convertKey(w *worker, key, old []byte, convert func(*keyWriter) ([]byte, error)) ([]byte, error) {
	k.open(w, key, old)
	val, err := convert(k)
	return val, cmp.Or(k.forest.err, k.value.Err(), k.index.Err(), err, k.flush())
}

func (k *keyWriter) open(w *worker, key, old []byte) {
	k.worker = w
	k.forest = w.forestOf(k.indexName, key)
	k.value = enc.NewReader(old)
	k.stored = nil
	shard := state.ShardOf(key, w.shards)
	k.index.Select(shard, key)
	// No clock has started, so nothing expires, and the batches precede all real ones.
	k.context = plan.KeyContext{
		Batch: &batch.Batch{Time: time.Unix(0, math.MinInt64)}, Shard: shard,
		Now: txstate.NoTime, Index: &k.index, Emit: func([]byte) error { return nil },
	}
}

// flush stores what has been written to the index.
func (k *keyWriter) flush() error {
	k.size = 0
	for _, w := range k.index.Writes() {
		if err := k.put(k.indexName, w); err != nil {
			return err
		}
	}
	return nil
}

// tree yields the entries of a tree, and stores what the caller writes to the index between them.
func (k *keyWriter) tree(root []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, val []byte) bool) {
		for key, val := range k.entries(root) {
			if !yield(key, val) {
				return
			}
			k.size += len(key) + len(val) + rowBytes
			if k.size >= stepBytes && k.flush() != nil {
				return
			}
		}
	}
}

// feed passes a row to the operator as if it were new, and discards what the operator emits. Rows are buffered: call
// fed to process the rest and get the key's new value.
func (k *keyWriter) feed(c plan.Change) {
	k.changes = c.Append(k.changes)
	if len(k.changes) >= stepBytes/4 {
		k.fed()
	}
}

func (k *keyWriter) fed() []byte {
	if len(k.changes) == 0 {
		return k.stored
	}
	c := &k.context
	c.Batch.Txid++
	if err := c.Changes.Load(k.e.Process().Changes, [][]byte{k.changes}); err != nil {
		k.fail(err)
	}
	val, keep, err := k.op.Key(c, k.key, k.stored, nil)
	if err := cmp.Or(err, k.flush()); err != nil {
		k.fail(err)
	}
	k.changes, k.stored = k.changes[:0], nil
	if keep {
		k.stored = append([]byte{}, val...)
	}
	return k.stored
}
