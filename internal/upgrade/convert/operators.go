package convert

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/over"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/paging"
)

// The comment of each function below describes the old value of a key, field by field. A field is given as its encoding
// and then its meaning: "bytes root" is the root of a tree as a length-prefixed byte string. "The node number" is the
// highest number among the key's tree nodes, which is no longer needed.

// intervalJoin is an operator that embeds a join.Interval.
type intervalJoin interface {
	Restore(x *index.Index, h join.RestoredHead, sides [2]opstate.Entries) []byte
}

// taskOf returns the task that converts the states of an exchange, if its operator has been replaced and has
// kept its states.
func taskOf(e *plan.Exchange) (_ task, replaced bool) {
	if e.Process() == nil {
		return task{}, false
	}
	var convert func(*keyWriter) ([]byte, error)
	operator := e.NewOperator()
	switch op := operator.(type) {
	case *join.Unbounded:
		convert = func(k *keyWriter) ([]byte, error) { return unbounded(k, op) }
		if op.AppendOnly {
			convert = appendOnly
		}
	case intervalJoin:
		convert = nesting(func(k *keyWriter) ([]byte, error) { return interval(k, op) })
	case *keyedwindow.Session:
		convert = packed(nesting(func(k *keyWriter) ([]byte, error) { return session(k, op) }))
	case *topn.Operator:
		convert = topN
	case *upsert.Operator:
		convert = upserted
	case aggregate.Groups:
		convert = func(k *keyWriter) ([]byte, error) { return group(k, op) }
	case *over.Timed:
		convert = func(k *keyWriter) ([]byte, error) { return timedOver(k, op) }
	case *over.Ordered:
		convert = func(k *keyWriter) ([]byte, error) {
			return op.Restore(&k.index, k.tree(k.value.Bytes()), k.accumulator) // bytes root, and accumulators if it is cumulative
		}
	case *asof.History:
		convert = func(k *keyWriter) ([]byte, error) { return history(k, op) }
	case *asof.Wait:
		convert = func(k *keyWriter) ([]byte, error) { return wait(k, op) }
	default:
		return task{}, false
	}
	return keyTask(e, operator, convert), true
}

// unbounded reads the varint next expiry, if there is a TTL, the node number, and bytes root of each side. A key of a
// tree is bytes fields and the number of the copy, and has no value. The copies of a row are numbered from 1 without
// gaps, as those of a counted row are, so the identities of the results stay the same.
func unbounded(k *keyWriter, op *join.Unbounded) ([]byte, error) {
	if op.TTL > 0 {
		k.value.Varint()
	}
	k.value.Uvarint()
	for side := range byte(2) {
		for key := range k.entries(k.value.Bytes()) {
			r := enc.NewReader(key)
			fields := r.Bytes()
			r.Uint64()
			if r.Done() != nil {
				return nil, r.Err()
			}
			k.feed(plan.Change{Row: append([]byte{side}, fields...), Weight: 1})
		}
		k.fed() // so that the rows of the other side find no match
	}
	return k.fed(), k.value.Done()
}

// appendOnly reads, for each side, the uvarint number of chunks and bytes tail. A tail or a chunk is a sequence of bytes
// fields. The last column of a chunk's key is the side in one byte, and its uvarint number from 0.
func appendOnly(k *keyWriter) ([]byte, error) {
	for side := range byte(2) {
		chunks, tail := k.value.Uvarint(), k.value.Bytes()
		for n := uint64(0); n <= chunks && k.value.Err() == nil && k.forest.err == nil; n++ {
			list := tail
			if n < chunks {
				var err error
				if list, err = k.row(value.AppendKeyBytes(bytes.Clone(k.key), enc.AppendUvarint([]byte{side}, n))); err != nil {
					return nil, err
				}
				if list == nil {
					return nil, errors.New("a chunk of its rows is missing")
				}
			}
			for r := enc.NewReader(list); len(r.Rest()) > 0; {
				fields := r.Bytes()
				if r.Err() != nil {
					return nil, r.Err()
				}
				k.feed(plan.Change{Row: append([]byte{side}, fields...)})
			}
		}
		k.fed()
	}
	return k.fed(), k.value.Done()
}

// nesting adapts convert to an operator that kept its tree nodes in its own state. The value of such a node begins with
// longlist.NodeMark, and its key is the operator's key followed by a positive number. These rows are dropped. Other
// rows with longer keys are copied unchanged: chunks of lists, which have a negative number, and segments and runs,
// which have a string.
func nesting(convert func(*keyWriter) ([]byte, error)) func(*keyWriter) ([]byte, error) {
	return func(k *keyWriter) ([]byte, error) {
		further := afterColumns(k.key, len(k.e.OwnState().Schema.Key))
		k.mark = longlist.NodeMark
		if len(further) == 0 {
			return convert(k)
		}
		if n, _, err := value.ViewKey(further); err != nil || n.Kind() == value.Int && n.Int() > 0 {
			return nil, err
		}
		return append([]byte{}, k.value.Rest()...), nil
	}
}

// interval changes only the values that begin with byte 4. Then come varint timer, varint unmatched rows, varint bound of
// their deadlines, the node number, uvarint last serial number, and bytes root of each side.
func interval(k *keyWriter, op intervalJoin) ([]byte, error) {
	const inTrees = 4
	r := k.value
	if val := r.Rest(); len(val) == 0 || val[0] != inTrees {
		return append([]byte{}, val...), nil
	}
	r.Byte()
	h := join.RestoredHead{Wake: r.Varint(), Unmatched: r.Varint(), Until: r.Varint()}
	r.Uvarint()
	h.Serial = r.Uvarint()
	return op.Restore(&k.index, h, [2]opstate.Entries{k.tree(r.Bytes()), k.tree(r.Bytes())}), r.Done()
}

// session reads the lists of open and of closed sessions, which have not changed. The node number and bytes root follow if
// the key has a tree of further closed sessions.
func session(k *keyWriter, op *keyedwindow.Session) ([]byte, error) {
	r, val := k.value, k.value.Rest()
	for range r.Count(1) {
		r.Varint()
		r.Varint()
		r.Bytes()
	}
	for range r.Count(1) {
		_, _ = r.Varint(), r.Varint()
	}
	lists := val[:len(val)-len(r.Rest())]
	if len(lists) == len(val) {
		return val, nil
	}
	r.Uvarint()
	return op.Restore(&k.index, lists, k.tree(r.Bytes())), r.Done()
}

// afterColumns returns what follows the first n columns of a key.
func afterColumns(key []byte, n int) []byte {
	for range n {
		var err error
		if _, key, err = value.ViewKey(key); err != nil {
			return nil
		}
	}
	return key
}

// packed adapts convert to an operator whose packed keys can have trees.
func packed(convert func(*keyWriter) ([]byte, error)) func(*keyWriter) ([]byte, error) {
	return func(k *keyWriter) ([]byte, error) {
		schema := &k.e.OwnState().Schema
		if !paging.IsPacked(schema, k.key) {
			return convert(k)
		}
		get := func(_ context.Context, key []byte) ([]byte, bool, error) {
			row, err := k.row(key)
			return row, row != nil, err
		}
		return paging.Rewrite(k.ctx, schema, get, k.key, k.value.Rest(), func(key, val []byte) ([]byte, error) {
			return k.convertKey(k.worker, key, val, convert)
		})
	}
}

// occurrences yields the entries of a tree whose values are uvarint counts.
func (k *keyWriter) occurrences(entries opstate.Entries) iter.Seq2[[]byte, int64] {
	return func(yield func([]byte, int64) bool) {
		for key, val := range entries {
			n, size := binary.Uvarint(val)
			if size != len(val) || int64(n) <= 0 {
				k.fail(errMalformedNode)
				return
			}
			if !yield(key, int64(n)) {
				return
			}
		}
	}
}

// topN reads the node number, and the root of a tree that counts the rows.
func topN(k *keyWriter) ([]byte, error) {
	k.value.Uvarint()
	for row, n := range k.occurrences(k.entries(k.value.Rest())) {
		k.feed(plan.Change{Row: row, Weight: n})
	}
	return k.fed(), nil
}

// upserted reads bytes last row without an identity, and then the same as topN.
func upserted(k *keyWriter) ([]byte, error) {
	if appended := k.value.Bytes(); len(appended) > 0 {
		k.feed(plan.Change{Row: appended})
	}
	return topN(k)
}

// group reads, with a TTL, three varints: the expiry, and the time and txid of the batch that created the group. Then
// come uvarint number of rows, the node number, and the accumulators.
func group(k *keyWriter, op aggregate.Groups) ([]byte, error) {
	r, g := k.value, aggregate.RestoredGroup{Expires: plan.NoWake}
	if op.Expires() {
		g.Expires = r.Varint()
		g.SinceTime = r.Varint()
		g.SinceTxid = r.Varint()
	}
	g.Rows = int64(r.Uvarint())
	r.Uvarint()
	return op.Restore(g, k.accumulator)
}

// keptInTree reports whether the accumulator of a function was a tree.
func keptInTree(f aggfunc.Call) bool {
	return slices.Contains([]*aggfunc.Func{aggfunc.Min, aggfunc.Max, aggfunc.MinBy, aggfunc.MaxBy, aggfunc.Top, aggfunc.CountDistinct}, f.Func)
}

// accumulator is an accum.Fill that reads one length-prefixed accumulator. Only the accumulators with a tree have
// changed. They consisted of the varint number of entries and the root. The tree counts how often each entry occurs. An
// entry is the function's second argument, if it has one, followed by the first.
func (k *keyWriter) accumulator(a accum.Retracting, f aggfunc.Call, id int) error {
	saved := k.value.Bytes()
	if !keptInTree(f) {
		return a.Load(&k.index, id, saved)
	}
	if err := a.Load(&k.index, id, nil); err != nil || len(saved) == 0 {
		return err
	}
	r := enc.NewReader(saved)
	r.Varint()
	for entry, n := range k.occurrences(k.tree(r.Rest())) {
		var args [2]value.Value
		for i := f.Args - 1; i >= 0; i-- {
			var err error
			if args[i], entry, err = value.ViewBinary(entry); err != nil {
				return err
			}
		}
		if err := accum.AddEqual(a, args[0], args[1], n); err != nil {
			return err
		}
	}
	return r.Err()
}

// timedOver reads the header, bytes root of the waiting rows, bytes root of the past rows, and the accumulators.
func timedOver(k *keyWriter, op *over.Timed) ([]byte, error) {
	r := k.value
	h := over.RestoredHeader{
		Wake: r.Varint(), Latest: r.Varint(), Arrived: r.Uvarint(), Emitted: r.Uvarint(), First: r.Uvarint(), Oldest: r.Uvarint(),
	}
	return op.Restore(&k.index, h, k.tree(r.Bytes()), k.tree(r.Bytes()), k.accumulator)
}

// history reads the varint clock, the node number, and the root of a tree that maps times to versions, newest first.
func history(k *keyWriter, op *asof.History) ([]byte, error) {
	clock := k.value.Varint()
	k.value.Uvarint()
	return op.Restore(&k.index, clock, func(yield func(int64, []byte) bool) {
		for at, version := range k.tree(k.value.Rest()) {
			if len(at) != opstate.TimeSize {
				k.fail(errMalformedNode)
				return
			}
			if !yield(opstate.TimeOf(at), version) {
				return
			}
		}
	}), nil
}

// wait reads the varint timer, uvarint number of rows, varint latest of their times, the node number, uvarint highest row
// number, and the root.
func wait(k *keyWriter, op *asof.Wait) ([]byte, error) {
	r := k.value
	h := asof.WaitHeader{Wake: r.Varint(), Rows: r.Uvarint(), Latest: r.Varint()}
	r.Uvarint()
	h.LastRow = r.Uvarint()
	return op.Restore(&k.index, h, k.tree(r.Rest())), nil
}
