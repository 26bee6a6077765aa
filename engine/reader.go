package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Reader reads the committed rows of one state of a running pipeline. It is immutable and safe for concurrent use: the
// methods that select rows return a narrower copy, and report an invalid argument when that copy is read.
//
//	for row, err := range totals.Key("alice").Since(yesterday).Limit(100).All(ctx) { ... }
//
// Rows are ordered by window, then by key. Key selections apply within each window, and skip the rest of a large one.
// Each read sees one committed batch and does not delay commits. Before the first commit a state has no rows.
type Reader[K comparable, V any] struct {
	*rowDecoder[K, V]
	h     *Handle
	snap  *pebblestate.Snapshot // nil: the latest commit
	keys  keyRange              // the selected range of keys, without their window
	whole keyRange              // the selected range of stored keys, which begin with the window
	exact []byte                // the argument of Key, encoded; nil if it was not called
	limit int                   // negative: none
	err   error
}

// NewReader returns a reader of all rows of a state. K is the type of the group's key, without the window. V is the
// value of a state with one aggregate, a struct of accumulators as given to agg.Fields, a struct with a plain field for
// each column, or the row type of Latest or PartitionPersist. NewReader fails if the pipeline has no such state or the
// types do not fit it. For a view in SQL, whose key the planner chooses, use [ReadView] or [FollowView].
func NewReader[K comparable, V any](h *Handle, name string) (*Reader[K, V], error) {
	schema, err := findSchema(h.schemas, name)
	if err != nil {
		return nil, err
	}
	if schema.Kind == "opaque" { // its keys need not have rows of their own
		return nil, readError(name, errors.New("it holds an operator's private rows; read a state that holds the results"))
	}
	stored := h.run.Plan().Types().States[name]
	d, err := newRowDecoder[K, V](schema, stored)
	if err != nil && h.run.Plan().InSQL {
		return nil, viewError(name, err, "use engine.ReadView or engine.FollowView, which match columns by name")
	}
	if err == nil {
		err = checkReader(stored, &schema, reflect.TypeFor[K](), reflect.TypeFor[V]())
	}
	if err != nil {
		return nil, readError(name, err)
	}
	return &Reader[K, V]{rowDecoder: d, h: h, limit: -1}, nil
}

// Key selects the row of one key or, in a state with windows, its row in each window.
func (r *Reader[K, V]) Key(key K) *Reader[K, V] {
	b, err := r.key.Encode(nil, key)
	c := r.narrow(withPrefix(b), keyRange{}, err)
	c.exact = b
	return c
}

// Prefix selects the keys whose leading columns, the first fields of a struct key, equal the given values. nil stands
// for null.
func (r *Reader[K, V]) Prefix(columns ...any) *Reader[K, V] {
	b, err := encodePrefix(r.schema.Key[r.windowColumns:], columns)
	return r.narrow(withPrefix(b), keyRange{}, err)
}

// From selects the keys that are greater than or equal to key. Struct keys are compared field by field.
func (r *Reader[K, V]) From(key K) *Reader[K, V] {
	b, err := r.key.Encode(nil, key)
	return r.narrow(keyRange{from: b}, keyRange{}, err)
}

// Below selects the keys that are less than key.
func (r *Reader[K, V]) Below(key K) *Reader[K, V] {
	b, err := r.key.Encode(nil, key)
	return r.narrow(keyRange{to: b}, keyRange{}, err)
}

// Since selects the time windows that start at or after t.
func (r *Reader[K, V]) Since(t time.Time) *Reader[K, V] {
	b, err := r.encodeStart(t)
	return r.narrow(keyRange{}, keyRange{from: b}, err)
}

// Until selects the time windows that start before t.
func (r *Reader[K, V]) Until(t time.Time) *Reader[K, V] {
	b, err := r.encodeStart(t)
	return r.narrow(keyRange{}, keyRange{to: b}, err)
}

// After selects the rows that follow the one with the given window and key. Pass those of the last row of a page to
// read the next page. The window is ignored if the state has none.
func (r *Reader[K, V]) After(window Span, key K) *Reader[K, V] {
	b, err := r.key.Encode(r.encodeWindow(window), key)
	return r.narrow(keyRange{}, keyRange{from: append(b, 0)}, err)
}

// Limit ends [Reader.All] after n rows.
func (r *Reader[K, V]) Limit(n int) *Reader[K, V] {
	if n < 0 {
		return r.narrow(keyRange{}, keyRange{}, fmt.Errorf("the limit %d is negative", n))
	}
	c := *r
	c.limit = n
	return &c
}

// At reads from a snapshot of [Handle.Snapshot] instead of the latest commit, so that several reads, also of different
// states, see the same batch. The snapshot must stay open while it is read.
func (r *Reader[K, V]) At(snap *pebblestate.Snapshot) *Reader[K, V] {
	c := *r
	c.snap = snap
	return &c
}

func (r *Reader[K, V]) narrow(keys, whole keyRange, err error) *Reader[K, V] {
	c := *r
	c.keys, c.whole = c.keys.intersect(keys), c.whole.intersect(whole)
	if c.err == nil && err != nil {
		c.err = readError(r.schema.Name, err)
	}
	return &c
}

// Get returns the value of a key, and whether the state has one among the selected rows. For a state with windows, use
// Key and All instead.
func (r *Reader[K, V]) Get(ctx context.Context, key K) (v V, ok bool, err error) {
	if r.windowColumns > 0 {
		return v, false, readError(r.schema.Name, errors.New("it has windows; use Key and All instead of Get"))
	}
	b, err := r.key.Encode(nil, key)
	if err != nil {
		return v, false, readError(r.schema.Name, err)
	}
	err = r.withSnapshot(ctx, func(snap *pebblestate.Snapshot) error {
		if !r.keys.has(b) || !r.whole.has(b) {
			return nil
		}
		stored, found, err := snap.Get(ctx, r.schema.Name, b)
		if err == nil && found {
			err = r.decodeValue(b, stored, &v)
			ok = err == nil
		}
		return err
	})
	return v, ok, err
}

// All iterates over the selected rows. An error ends the iteration. The loop holds a snapshot of the store, for which
// a shutdown waits up to ten seconds.
func (r *Reader[K, V]) All(ctx context.Context) iter.Seq2[Result[K, V], error] {
	return func(yield func(Result[K, V], error) bool) {
		err := r.withSnapshot(ctx, func(snap *pebblestate.Snapshot) error {
			left := r.limit
			if left == 0 {
				return nil
			}
			for stored, err := range r.scan(ctx, snap) {
				if err != nil {
					return err
				}
				row, err := r.decodeRow(stored)
				left--
				if err != nil || !yield(row, nil) || left == 0 {
					return err
				}
			}
			return nil
		})
		if err != nil {
			yield(Result[K, V]{}, err)
		}
	}
}

func (r *Reader[K, V]) withSnapshot(ctx context.Context, f func(*pebblestate.Snapshot) error) error {
	switch {
	case r.err != nil:
		return r.err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	snap := r.snap
	if snap == nil {
		var err error
		if snap, err = r.h.Snapshot(); err != nil {
			return err
		}
		defer snap.Close() //nolint:errcheck // it only reads
	}
	answers, err := r.h.run.ReadGate().At(snap)
	if err != nil {
		return err
	}
	snap = answers.Rewind(snap, r.schema.Name).Snapshot
	if err := answers.CheckReadableAs(ctx, snap, &r.schema); err != nil {
		return r.h.spell(err)
	}
	return f(snap)
}

// stored returns the smallest range of stored keys that contains the selected rows.
func (r *Reader[K, V]) stored() keyRange {
	if r.windowColumns == 0 {
		return r.whole.intersect(r.keys)
	}
	return r.whole
}

// rowsPerSeek is how many rows a scan reads in about the time that it takes to seek, which touches every shard.
const rowsPerSeek = 512

// scan iterates over the selected rows, still encoded. Once it has discarded rowsPerSeek rows of one window, it seeks
// instead: to the selected keys, and after them to the next window.
func (r *Reader[K, V]) scan(ctx context.Context, snap *pebblestate.Snapshot) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		rest := r.stored()
		var current []byte // the window whose discarded rows are being counted
		discarded := 0
	seek:
		for !rest.empty() && !r.keys.empty() {
			for row, err := range snap.Scan(ctx, r.schema.Name, rest.from, rest.to) {
				var window, key []byte
				if err == nil {
					window, key, err = r.split(row.Key)
				}
				if err != nil || r.keys.has(key) {
					if !yield(row, err) || err != nil {
						return
					}
					continue
				}
				if !bytes.Equal(window, current) {
					current, discarded = window, 0
				}
				discarded++
				if discarded < rowsPerSeek {
					continue
				}
				rest.from = enc.PrefixEnd(window)
				if bytes.Compare(key, r.keys.from) < 0 {
					rest.from = append(bytes.Clone(window), r.keys.from...)
				}
				if !r.probe(ctx, snap, window, &rest, yield) {
					return
				}
				continue seek
			}
			return
		}
	}
}

// probesPerSeek is how many point reads take about as long as a seek.
const probesPerSeek = 64

// probe reads a single selected key from a window and its successors with point reads, which touch one shard each, and
// removes those windows from rest. It reads probesPerSeek windows at a time, until none of them has the key. It does
// nothing if the successors are not predictable. It returns false if the iteration is over.
func (r *Reader[K, V]) probe(
	ctx context.Context, snap *pebblestate.Snapshot, window []byte, rest *keyRange,
	yield func(pebblestate.Row, error) bool,
) bool {
	for found := r.exact != nil; found; {
		var keys [][]byte
		for n := 0; n < probesPerSeek && window != nil && !rest.empty(); n++ {
			if key := slices.Concat(window, r.exact); rest.has(key) {
				keys = append(keys, key)
			}
			rest.from, window = enc.PrefixEnd(window), r.nextWindow(window)
		}
		found = false
		for row, err := range query.GetMany(ctx, snap, r.schema.Name, keys) {
			found = true
			if err == nil {
				err = ctx.Err()
			}
			if !yield(row, err) || err != nil {
				return false
			}
		}
	}
	return true
}

// keyRange holds the encoded keys with from <= key < to. A nil bound is open.
type keyRange struct{ from, to []byte }

func withPrefix(prefix []byte) keyRange {
	if len(prefix) == 0 {
		return keyRange{}
	}
	return keyRange{prefix, enc.PrefixEnd(prefix)}
}

func (r keyRange) has(key []byte) bool {
	return bytes.Compare(key, r.from) >= 0 && (r.to == nil || bytes.Compare(key, r.to) < 0)
}

func (r keyRange) empty() bool { return !r.has(r.from) }

func (r keyRange) intersect(o keyRange) keyRange {
	if bytes.Compare(o.from, r.from) > 0 {
		r.from = o.from
	}
	if r.to == nil || o.to != nil && bytes.Compare(o.to, r.to) < 0 {
		r.to = o.to
	}
	return r
}

// encodePrefix encodes the leading columns of a key.
func encodePrefix(columns []state.Column, values []any) (key []byte, err error) {
	if len(values) > len(columns) {
		return nil, fmt.Errorf("the prefix has %d values, but the key is %s", len(values), columnNames(columns))
	}
	for i, x := range values {
		v, typ, err := keyValueOf(x)
		if c := columns[i]; err == nil && x != nil && typ != c.Type && c.Type != "any" {
			err = fmt.Errorf("expected %s, got %T", c.Type, x)
		}
		if err != nil {
			return nil, fmt.Errorf("key column %s: %w", columns[i].Name, err)
		}
		key = value.AppendKey(key, v)
	}
	return key, nil
}

// readError reports a read that does not fit the state.
func readError(name string, err error) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "state "+name, err, "")
}
