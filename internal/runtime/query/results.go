package query

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// ResultKeys selects the keys of an operator with From <= key < To. A nil From or To leaves that side unbounded.
type ResultKeys struct {
	From, To []byte
	// Start, if it is not nil, is one of those keys. The keys that EachResult would visit before it are left out.
	Start []byte
	// Pace, if it is not nil, is called between small pieces of work. It may wait.
	Pace func()
	// ByShard lets the keys ascend only within each shard, which saves merging the shards.
	ByShard bool

	// inSlots, if it is not nil, replaces From and To. The slots of a cluster must hold the operator's rows.
	inSlots []Span
}

// EachResult calls yield with each current result of an exchange, as a plan.StageTask takes it. The results of a key
// follow each other. Keys ascend, but only within each shard with ResultKeys.ByShard or for an exchange that is
// IndexOnly. The arguments are valid only during the call.
//
// The results of a plan.Enumerating are those that it emits. Those of any other exchange are the rows of its state.
func EachResult(
	ctx context.Context, snap *pebblestate.Snapshot, e *plan.Exchange, keys ResultKeys, yield func(key, row []byte) error,
) error {
	if !HasPrivateRows(e) {
		return eachRow(ctx, snap, e.Rows().Schema.Name, keys, yield)
	}
	n := newEnumerator(ctx, snap, e, yield)
	n.pace = keys.Pace
	if keys.inSlots != nil {
		return n.close(n.resultsInSlots(keys.inSlots))
	}
	if e.Process().IndexOnly {
		return n.close(n.indexedKeys(keys))
	}
	return n.close(eachRow(ctx, snap, e.OwnState().Schema.Name, keys, n.results))
}

// EachResultOf is EachResult for the keys that a function visits. The exchange must have private rows.
func EachResultOf(
	ctx context.Context, snap *pebblestate.Snapshot, e *plan.Exchange,
	keys func(visit func(key []byte) error) error, yield func(key, row []byte) error,
) error {
	n := newEnumerator(ctx, snap, e, yield)
	return n.close(keys(func(key []byte) error {
		if e.Process().IndexOnly {
			return n.results(key, nil)
		}
		val, exists, err := snap.Get(ctx, e.OwnState().Schema.Name, key)
		if !exists {
			return err
		}
		return n.results(key, val)
	}))
}

// OperatorKey returns the key of an exchange's operator to which a stored row of its index belongs.
func OperatorKey(e *plan.Exchange, stored []byte) ([]byte, error) {
	var lead [8]byte
	row := stored[len(index.AppendPart(lead[:0], 0, 0)):]
	rest, err := afterKey(e, row)
	return row[:len(row)-len(rest)], err
}

func newEnumerator(ctx context.Context, snap *pebblestate.Snapshot, e *plan.Exchange, yield func(key, row []byte) error) *enumerator {
	n := &enumerator{ctx: ctx, snap: snap, e: e, op: operatorOf(e), indexName: cmp.Or(e.IndexState(), e.OwnState()).Schema.Name}
	n.index.Open = n.cursor
	n.context = plan.KeyContext{
		Batch: new(batch.Batch), Now: txstate.NoTime, Index: &n.index,
		Emit: func(row []byte) error {
			n.stopped = cmp.Or(context.Cause(ctx), yield(n.key, row))
			return n.stopped
		},
	}
	if name := e.Process().Shared; name != "" {
		shared := &index.Index{Open: func() index.Cursor { return n.cursorOf(name) }}
		n.context.Shared = plan.IndexVersions{Before: shared, After: shared}
	}
	return n
}

// close ends an enumeration whose outcome is err, and returns the first error.
func (n *enumerator) close(err error) error {
	for _, c := range n.cursors {
		err = cmp.Or(err, c.Close())
	}
	return err
}

// HasPrivateRows reports whether the results of an exchange are computed from rows that only its operator can read.
func HasPrivateRows(e *plan.Exchange) bool { return operatorOf(e) != nil }

func operatorOf(e *plan.Exchange) (op plan.Enumerating) {
	if e.Process() != nil {
		op, _ = e.NewOperator().(plan.Enumerating)
	}
	return op
}

func eachRow(ctx context.Context, snap *pebblestate.Snapshot, name string, keys ResultKeys, yield func(key, row []byte) error) error {
	if keys.inSlots != nil {
		return yieldRows(ReadSlots(ctx, snap, SlotReadOf(name, keys.inSlots)), keys.Pace, yield)
	}
	if keys.Start != nil {
		keys.From = keys.Start
	}
	if !keys.ByShard {
		return yieldRows(snap.Scan(ctx, name, keys.From, keys.To), keys.Pace, yield)
	}
	for shard := range snap.Shards() {
		if err := yieldRows(snap.ScanShard(ctx, name, shard, keys.From, keys.To), keys.Pace, yield); err != nil {
			return err
		}
	}
	return nil
}

func yieldRows(rows iter.Seq2[pebblestate.Row, error], pace func(), yield func(key, row []byte) error) error {
	for row, err := range rows {
		if pace != nil {
			pace()
		}
		if err == nil {
			err = yield(row.Key, row.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

type enumerator struct {
	ctx       context.Context
	snap      *pebblestate.Snapshot
	e         *plan.Exchange
	op        plan.Enumerating
	pace      func()
	indexName string
	index     index.Index
	cursors   []*pebblestate.Cursor
	group     keyGroup // see resultsInSlots
	context   plan.KeyContext
	key       []byte
	stopped   error // the error of yield or of the context
}

func (n *enumerator) cursor() index.Cursor { return n.cursorOf(n.indexName) }

func (n *enumerator) cursorOf(name string) index.Cursor {
	if pebblestate.InSlots(n.snap, name) {
		return interruptible{&groupCursor{slotCursor{ctx: n.ctx, snap: n.snap, name: name}, &n.group}, n}
	}
	n.cursors = append(n.cursors, n.snap.Cursor(name))
	return interruptible{n.cursors[len(n.cursors)-1], n}
}

// interruptible is a cursor that fails once the context has ended. A join can test many pairs without emitting any.
type interruptible struct {
	index.Cursor
	n *enumerator
}

// Seek implements index.Cursor.
func (c interruptible) Seek(shard int, from []byte) (key, value []byte, _ error) {
	if c.n.pace != nil {
		c.n.pace()
	}
	if c.n.ctx.Err() != nil {
		return nil, nil, context.Cause(c.n.ctx)
	}
	return c.Cursor.Seek(shard, from)
}

// results emits the results of one key.
func (n *enumerator) results(key, val []byte) error {
	n.key, n.context.Shard = key, state.ShardOf(key, n.snap.Shards())
	n.index.Select(n.context.Shard, key)
	n.context.Shared.Select(n.context.Shard, key)
	err := n.op.Results(&n.context, key, val)
	err = cmp.Or(n.stopped, n.index.Err(), n.context.Shared.Err(), err, context.Cause(n.ctx))
	if _, known := errors.AsType[*batch.Error](err); err == nil || known || n.stopped != nil || n.ctx.Err() != nil {
		return err
	}
	return n.damaged(key, err)
}

func (n *enumerator) damaged(key []byte, err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "read",
		phrase.Errorf("%s, key %s: %w", phrase.State(n.e.OwnState().Schema.Name), value.KeyText(key), err), remedy.Restore)
}

// indexedKeys emits the results of each key that has rows in the first two parts of the index, which are the sides of a
// join.
func (n *enumerator) indexedKeys(keys ResultKeys) error {
	parts := [...]index.Cursor{n.cursor(), n.cursor()}
	shard := 0
	end := n.snap.Shards()
	from := keys.From
	if isOneKey(n.e, Span{from, keys.To}) {
		shard = state.ShardOf(from, end)
		end = shard + 1
	}
	if keys.Start != nil {
		shard, from = state.ShardOf(keys.Start, n.snap.Shards()), keys.Start
	}
	for ; shard < end; shard, from = shard+1, keys.From {
		for from = append([]byte{}, from...); from != nil && (keys.To == nil || bytes.Compare(from, keys.To) < 0); {
			var least []byte
			for part, c := range parts {
				key, err := n.firstKey(c, shard, part, from)
				if err != nil {
					return err
				}
				if key != nil && (least == nil || bytes.Compare(key, least) < 0) {
					least = key
				}
			}
			if least == nil || keys.To != nil && bytes.Compare(least, keys.To) >= 0 {
				break
			}
			if err := n.results(least, nil); err != nil {
				return err
			}
			from = enc.PrefixEnd(least)
		}
	}
	return nil
}

// firstKey returns the smallest operator key, at or after from, that has a row in the given part of a shard. It returns
// nil if there is none.
func (n *enumerator) firstKey(c index.Cursor, shard, part int, from []byte) ([]byte, error) {
	lead := index.AppendPart(nil, shard, part)
	row, _, err := c.Seek(shard, append(slices.Clip(lead), from...))
	row, found := bytes.CutPrefix(row, lead)
	if err != nil || !found {
		return nil, err
	}
	rest, err := afterKey(n.e, row)
	if err != nil {
		return nil, n.damaged(row, err)
	}
	return append([]byte{}, row[:len(row)-len(rest)]...), nil
}

// afterKey returns what follows the operator's key at the beginning of b.
func afterKey(e *plan.Exchange, b []byte) (_ []byte, err error) {
	for range e.OwnState().Schema.Key {
		if _, b, err = value.ViewKey(b); err != nil {
			return nil, err
		}
	}
	return b, nil
}
