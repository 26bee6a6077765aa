package engine

import (
	"cmp"
	"math"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Updating is a stream whose rows can be replaced and deleted, like those of a table or an aggregate. An operator that
// reads it retracts the old row when it receives the new one. After every batch its result therefore equals that of
// the same query in SQL, whatever the batch size.
//
// An updating stream starts at [FromTable], [FromState] or [Inserts]. Its operators are [TopN] and the functions whose
// names end in Rows. [UpsertTo] writes it to a sink, and [Changes], [Upserts] and [NewValues] turn it into a [Stream].
//
// Functions are called only for new rows. An operator retracts exactly the row that it received, even if a lookup or
// [Batch.Time] would now give a different result. A row that was rejected is never retracted. For this an operator
// called NAME stores its updating input in the state NAME.inputs. [PureFunctions] avoids that. The types of stored rows
// must have only exported fields.
type Updating[T any] struct {
	s         Stream[identified[T]]
	producers []*producer // those whose rows reach this point; none if the stream is append-only
	old       *oldRows[T] // nil if its retracted rows cannot be computed
}

// identified is a new version of a row, together with its identity (see package updating). It crosses exchanges, so its
// fields are exported.
type identified[T any] struct {
	ID  identity
	Row T
}

// identity names the upstream row that a row was made from. It is zero for a row that is never retracted.
type identity struct {
	Producer int    // producer.id
	Key      []byte // valid only while the row is being pushed
}

// updatingOf returns the updating stream of a node.
func updatingOf[T any](s Stream[identified[T]], from ...*producer) Updating[T] {
	return Updating[T]{s: s, producers: from}
}

// FromTable returns the current rows of a table that [Latest], [LatestEntries] or [UpdateByKey] keeps. A row is
// retracted when it is replaced, is removed or expires.
func FromTable[K comparable, V any](t Table[K, V]) Updating[V] {
	return fromTable(t, func(_ K, v V) V { return v })
}

// FromTableEntries is [FromTable] with the key of each row.
func FromTableEntries[K comparable, V any](t Table[K, V]) Updating[Result[K, V]] {
	return fromTable(t, func(k K, v V) Result[K, V] { return Result[K, V]{Key: k, Value: v} })
}

func fromTable[K comparable, V, R any](t Table[K, V], f func(K, V) R) Updating[R] {
	keys, errKeys := value.KeyOf[K]()
	rows, errRows := readerOf[V](t.tableDef)
	s := t.rows
	if !canFollow(t.tableDef, cmp.Or(errKeys, errRows)) {
		return updatingOf(Stream[identified[R]]{n: newNode[identified[R]](""), flow: &flow{p: t.p, trail: &trail{}}})
	}
	return follow(s, func(row stateRow) (r R, err error) {
		k, err := keys.Decode(row.key)
		if err != nil {
			return r, err
		}
		v, err := rows.Decode(row.cells)
		return f(k, v), err
	})
}

// canFollow reports whether FromTable can read a table, and otherwise records why not. err is that of its codecs.
func canFollow(t *tableDef, err error) bool {
	if t.rows == nil || err != nil {
		needsLatest(t, "FromTable")
		return false
	}
	return !refusesWindows(t, "FromTable")
}

// FromState returns the current rows of an aggregate. R is as in [Updates]. A row is retracted when it is replaced,
// when it expires, when its group loses its last row, and when its session is merged into another. The end of a
// window's retention retracts nothing.
func FromState[R any, K comparable](s *State[K]) Updating[Result[K, R]] {
	failed := updatingOf(Stream[identified[Result[K, R]]]{n: newNode[identified[Result[K, R]]](""), flow: &flow{p: s.p, trail: s.trail}})
	if s.exchange == nil {
		return failed // Aggregate has recorded the error
	}
	schema := &s.exchange.Rows().Schema
	decode, err := decoderOf[R](schema.Values, s.p.writersOf(schema))
	if err != nil {
		s.p.errorf("FromState %s: %w", s.name, err)
		return failed
	}
	s.readAs(reflect.TypeFor[R]())
	return follow(&s.stateRows, func(row stateRow) (r Result[K, R], err error) {
		r.Window = row.span
		if r.Key, err = s.key.Decode(row.key); err != nil {
			return r, err
		}
		err = decode(row.cells, &r.Value)
		return r, err
	})
}

// follow starts an updating stream at a state.
func follow[R any](s *stateRows, decode func(stateRow) (R, error)) Updating[R] {
	step := "rows of " + s.name
	out := Stream[identified[R]]{
		n:    newNode[identified[R]](""),
		flow: &flow{p: s.p, sources: s.sources, trail: s.trail.downstream(&step)},
	}
	rows := s.exchange.Rows()
	s.checkShown("FromState")
	rows.Emit |= s.windows.Updates() | plan.EmitDeletes
	rows.NeedWholeRows()
	if s.keyed != nil || rows.Schema.Window != nil {
		rows.Emit |= plan.EmitCloses
	}
	s.stage(step)
	updates := s.outletFor(plan.EmitUpdates)
	out.at = updates.at
	s.storesResults()
	out.trail.storedRows = true
	out.trail.passesAll = true
	from := newProducer(s.exchange, slices.Index(s.p.exchanges, s.exchange), rows.Schema.Key)
	from.windowed, out.trail.state = s.keyed != nil || rows.Schema.Window != nil, s.name
	s.p.report.updating(s.name, columnNames(rows.Schema.Key))
	updates.rows.add(func(b *builder) push[stateRow] {
		next := consumersOf(out, b)
		var key, buf []byte
		return func(rc *rec, row stateRow) {
			if row.kind == keyedwindow.Late {
				return
			}
			key = append(key[:0], rc.key...)
			if s.keyed != nil { // the exchange's key lacks the window
				key = row.span.appendKey(key)
			}
			if row.kind == keyedwindow.Final {
				from.notify(rc, key, updating.AppendFinal(nil, forgetAt(rc, rows.Schema.Window)), &buf)
			}
			if row.kind == keyedwindow.Final && row.timing == 0 || s.withholds(rc, row) {
				return
			}
			id := from.changed(rc, key, &buf)
			if row.kind == keyedwindow.Merged || row.cells == nil {
				return
			}
			if r, err := decode(row); err != nil {
				rc.fail(internalError(step, rc.key, err))
			} else {
				next(rc, identified[R]{id, r})
			}
		}
	})
	s.p.describe("  %s", step)
	if from.windowed {
		return updatingOf(out, from)
	}
	old := new(oldRows[R])
	s.p.emitsOld(s.exchange, func(rc *rec, key, cells []byte) error {
		if s.exchange.Total != nil {
			cells, _ = plan.CutVacant(cells)
		}
		r, err := decode(stateRow{key: key, cells: cells})
		if err == nil {
			old.push(rc, r)
		}
		return err
	})
	return updatingOf(out, from).withOld(old)
}

// forgetAt returns the batch time at which the operators downstream may forget a row of a window that has just closed.
// A tumbling or sliding window in event time can reopen when a source is added, so its rows are remembered for as long
// as the aggregate keeps them. w is nil for sessions and count windows.
func forgetAt(rc *rec, w *state.Window) int64 {
	now := rc.tc.Batch.Time.UnixNano()
	if w == nil || w.ByBatch {
		return now
	}
	return now + min(w.Retention, math.MaxInt64-max(now, 0))
}

// appendKey appends the bounds of a session or a count window.
func (w Span) appendKey(dst []byte) []byte {
	if w.End.IsZero() {
		return value.AppendKeyInt(value.AppendKeyInt(dst, w.First), w.Limit)
	}
	return value.AppendKeyInt(value.AppendKeyInt(dst, w.Start.UnixNano()), w.End.UnixNano())
}

// Inserts returns the updating stream in which each value of s is a row that is never retracted. It lets an append-only
// stream enter [TopN], [JoinRows] or [AggregateRows], and it stores nothing.
func Inserts[T any](s Stream[T]) Updating[T] {
	rows := convert(s, func(v T) identified[T] { return identified[T]{Row: v} })
	rows.trail.inserts = true
	return updatingOf(rows)
}

// NewValues returns each new or changed row of u as a plain value, and drops the retractions. An aggregate downstream
// counts every version of a row. Nothing is lost if u is append-only, as an inner join of two [Inserts] is.
func NewValues[T any](u Updating[T]) Stream[T] {
	for _, from := range u.producers {
		u.s.p.report.dependsOnBatches(new("new values of "+from.name), perBatchEvents)
	}
	values := convert(u.s, func(r identified[T]) T { return r.Row })
	values.trail.newValues = len(u.producers) > 0
	return values
}

// convert is a Map that cannot fail and is not a step of the plan.
func convert[T, U any](s Stream[T], f func(T) U) Stream[U] {
	out := derive[U](s)
	out.trail.passesAll = true
	attach(s, func(b *builder) push[T] {
		next := consumersOf(out, b)
		return func(rc *rec, v T) { next(rc, f(v)) }
	})
	return out
}

// Filter keeps the rows for which f is true. A row that stops matching is retracted.
func (u Updating[T]) Filter(f func(T) bool) Updating[T] {
	s := u.s.Filter(func(r identified[T]) bool { return f(r.Row) })
	s.p.watch(&s.n.step, probe.Func1(&f))
	return updatingOf(s, u.producers...).withOld(mapOld(u.old, func(row T) (T, bool) { return row, f(row) }))
}

// Name is [Stream.Name] for an updating stream.
func (u Updating[T]) Name(name string) Updating[T] {
	return updatingOf(u.s.Name(name), u.producers...).withOld(u.old)
}

// OnBadRecord is [Stream.OnBadRecord] for an updating stream. If the new version of a row is rejected, the old version
// is still retracted.
func (u Updating[T]) OnBadRecord(policy Policy) Updating[T] {
	return updatingOf(u.s.OnBadRecord(policy), u.producers...).withOld(u.old)
}

// Parallelism is [Stream.Parallelism] for an updating stream.
func (u Updating[T]) Parallelism(n int) Updating[T] {
	return updatingOf(u.s.Parallelism(n), u.producers...).withOld(u.old)
}

// MapRows replaces each row.
func MapRows[T, U any](u Updating[T], f func(T) U) Updating[U] {
	s := Map(u.s, func(r identified[T]) identified[U] { return identified[U]{r.ID, f(r.Row)} })
	s.p.watch(&s.n.step, probe.Func1(&f))
	return updatingOf(s, u.producers...).withOld(mapOld(u.old, func(row T) (U, bool) { return f(row), true }))
}

// FlatMapRows replaces each row by any number of rows, which are retracted with it.
func FlatMapRows[T, U any](u Updating[T], f func(T) []U) Updating[U] {
	s := process(u.s, "flat_map", func(_ *Batch, r identified[T], emit func(identified[U])) error {
		for _, row := range f(r.Row) {
			emit(identified[U]{r.ID, row})
		}
		return nil
	})
	s.p.watch(&s.n.step, probe.Func1(&f))
	return updatingOf(s, u.producers...).withOld(flatMapOld(u.old, f))
}

// ProcessRows is [FlatMapRows] for a function that needs the batch or can fail. What it emitted before it failed is
// dropped.
func ProcessRows[T, U any](u Updating[T], f func(b *Batch, row T, emit func(U)) error) Updating[U] {
	s := Process(u.s, func(b *Batch, r identified[T], emit func(identified[U])) error {
		return f(b, r.Row, func(row U) { emit(identified[U]{r.ID, row}) })
	})
	s.p.watch(&s.n.step, probe.Func3(&f))
	return updatingOf(s, u.producers...)
}

// LookupRows is [Lookup] for an updating stream. Each version of a row is looked up once, when it arrives: a later
// change to the table does not change the result. To follow both sides, use [LeftJoinRows] with [FromTable].
func LookupRows[T any, K comparable, V, R any](
	u Updating[T], t Table[K, V], key func(T) K, f func(v T, row *V) R,
) Updating[R] {
	s := Lookup(u.s, t, func(r identified[T]) K { return key(r.Row) },
		func(r identified[T], found *V) identified[R] { return identified[R]{r.ID, f(r.Row, found)} })
	s.p.watchKey(&s.n.step, probe.Func1(&key))
	s.p.watchLookup(&s.n.step, probe.Func2(&f))
	return updatingOf(s, u.producers...)
}

// MergeRows returns the rows of all its streams, like UNION ALL in SQL.
func MergeRows[T any](first Updating[T], others ...Updating[T]) Updating[T] {
	from := first.producers
	streams := make([]Stream[identified[T]], len(others))
	for i, u := range others {
		streams[i], from = u.s, unionOf(from, u.producers)
	}
	return updatingOf(Merge(first.s, streams...), from...).withOld(mergeOld(append([]Updating[T]{first}, others...)))
}

// GroupedRows is an updating stream whose rows are grouped by key, for [AggregateRows] and [TopN].
type GroupedRows[K comparable, T any] struct {
	u     Updating[T]
	key   func(T) K
	codec *value.Codec[K] // nil after an error
}

// GroupRows groups the rows by key. Keys and their names are as in [GroupBy]. A row whose key changes moves to the
// other group.
func GroupRows[K comparable, T any](u Updating[T], key func(T) K, name ...string) GroupedRows[K, T] {
	codec, err := value.KeyOf[K](name...)
	if err != nil {
		u.s.p.errorf("GroupRows: %w", err)
	}
	return GroupedRows[K, T]{u, watchedKey(u.s.p, new("group rows"), key), codec}
}

// AllRows puts all rows into one group, whose key is true.
func AllRows[T any](u Updating[T]) GroupedRows[bool, T] {
	return GroupRows(u, func(T) bool { return true }, allRowsKey)
}

const allRowsKey = "all"
