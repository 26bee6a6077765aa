package engine

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// JoinRows returns f of each pair of current rows of a and b that have equal keys: an inner join without a time bound.
// A change on either side updates the result. A key with a null matches nothing: see [Updating.NullsEqual]. Use
// [MatchRows] to add further conditions.
//
// The operator's state is called name. It holds each row until it is retracted, so it grows without bound if a side is
// append-only. With a ttl, a row is kept at most that long after its last change. Expiry retracts the row's results,
// except in an inner join of append-only streams, whose pairs stay.
//
// [ReadRows] and the command query read the current results by that name. They call f again, concurrently with batches.
func JoinRows[K comparable, A, B, R any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, f func(a A, b B) R, ttl ...Expiry,
) Updating[R] {
	return joinRows(innerJoin(f), a, b, name, keyA, keyB, ttl)
}

// LeftJoinRows is [JoinRows] that also keeps each row of a while b has no match for it. f then receives nil.
func LeftJoinRows[K comparable, A, B, R any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, f func(a A, b *B) R, ttl ...Expiry,
) Updating[R] {
	return joinRows(leftJoin(f), a, b, name, keyA, keyB, ttl)
}

// RightJoinRows is [JoinRows] that also keeps each row of b while a has no match for it. f then receives nil.
func RightJoinRows[K comparable, A, B, R any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, f func(a *A, b B) R, ttl ...Expiry,
) Updating[R] {
	return joinRows(rightJoin(f), a, b, name, keyA, keyB, ttl)
}

// FullJoinRows is [JoinRows] that also keeps the rows of both sides that have no match. f receives nil for the other.
func FullJoinRows[K comparable, A, B, R any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, f func(a *A, b *B) R, ttl ...Expiry,
) Updating[R] {
	return joinRows(fullJoin(f), a, b, name, keyA, keyB, ttl)
}

// SemiJoinRows keeps each row of a while b has a row with the same key, like EXISTS in SQL. See [JoinRows].
func SemiJoinRows[K comparable, A, B any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, ttl ...Expiry,
) Updating[A] {
	return joinRows(semiJoin[A, B](), a, b, name, keyA, keyB, ttl)
}

// AntiJoinRows keeps each row of a while b has no row with the same key, like NOT EXISTS in SQL. See [JoinRows].
func AntiJoinRows[K comparable, A, B any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, ttl ...Expiry,
) Updating[A] {
	return joinRows(antiJoin[A, B](), a, b, name, keyA, keyB, ttl)
}

// rowJoin is a kind of join. pairs, outer and semi are as in join.Unbounded.
type rowJoin[A, B, R any] struct {
	kind        string
	pairs, semi bool
	outer       [2]bool
	f           func(a *A, b *B) R
	declared    any // the function of the user, if f adapts it
	matching[A, B]
}

func innerJoin[A, B, R any](f func(A, B) R) rowJoin[A, B, R] {
	j := rowJoin[A, B, R]{kind: "inner", pairs: true, declared: f}
	j.f = func(a *A, b *B) R { return f(*a, *b) }
	return j
}

func leftJoin[A, B, R any](f func(A, *B) R) rowJoin[A, B, R] {
	j := rowJoin[A, B, R]{kind: "left", pairs: true, outer: [2]bool{true, false}, declared: f}
	j.f = func(a *A, b *B) R { return f(*a, b) }
	return j
}

func rightJoin[A, B, R any](f func(*A, B) R) rowJoin[A, B, R] {
	j := rowJoin[A, B, R]{kind: "right", pairs: true, outer: [2]bool{false, true}, declared: f}
	j.f = func(a *A, b *B) R { return f(a, *b) }
	return j
}

func fullJoin[A, B, R any](f func(*A, *B) R) rowJoin[A, B, R] {
	return rowJoin[A, B, R]{kind: "full", pairs: true, outer: [2]bool{true, true}, f: f}
}

func semiJoin[A, B any]() rowJoin[A, B, A] {
	return rowJoin[A, B, A]{kind: "semi", semi: true, f: func(a *A, _ *B) A { return *a }}
}

func antiJoin[A, B any]() rowJoin[A, B, A] {
	return rowJoin[A, B, A]{kind: "anti", outer: [2]bool{true, false}, f: func(a *A, _ *B) A { return *a }}
}

func joinRows[K comparable, A, B, R any](
	j rowJoin[A, B, R], a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, ttl []Expiry,
) Updating[R] {
	o := newOperator(name, inputOf(a.s), inputOf(b.s))
	label := "join " + name
	keyA = watchedKey(o.p, &label, keyA)
	keyB = watchedKey(o.p, &label, keyB)
	j.atA = watchedTime(o.p, &label, j.atA)
	j.atB = watchedTime(o.p, &label, j.atB)
	j.where = slices.Clone(j.where) // other joins can have the same Matching
	for i := range j.where {
		o.p.watchAs("condition", &label, probe.Func2(&j.where[i]))
	}
	function := probe.Func2(&j.f)
	if j.declared != nil {
		function.Declared = []any{j.declared}
	}
	o.p.watch(&label, function)
	keys, errKeys := value.KeyOf[K]()
	wireA, errA := value.WireOf[A]()
	var wireB *value.Wire[B] // nil if only the keys of b matter
	var errB error
	rows := storedColumns[A]("left")
	if j.pairs || j.where != nil {
		wireB, errB = value.WireOf[B]()
		rows = append(rows, storedColumns[B]("right")...)
	}
	if err := cmp.Or(errKeys, errA, errB, j.checkBetween(len(ttl) > 0)); err != nil {
		o.p.errorf("join %s: %w", name, err)
		return updatingOf(outputOf[identified[R]](o))
	}
	x, horizon := o.expiry(ttl), o.horizon(j.retention, o.sources)
	settings := j.text() + retentionText(horizon)
	if x.after > 0 {
		rows = append(rows, state.Column{Name: "expiring"})
	}
	if settings != "" {
		rows = append(rows, state.Column{Name: j.kind + settings})
	}
	nullKeys := &o.e.NullKeys
	if j.nulls != nullsDistinct { // which is among the operator's own settings
		nullKeys = separateNulls[K](o.e, plan.HasNull)
	}
	o.retract(unionOf(a.producers, b.producers), slices.Concat(keys.Columns(), rows))
	if x.after > 0 {
		o.needsCopy(rowsExpire)
	}
	var from *producer
	op := join.Unbounded{
		Pairs: j.pairs, Outer: j.outer, Semi: j.semi, NullsDistinct: j.nulls == nullsDistinct,
		TTL: int64(x.after), Clock: x.clock,
	}
	if j.where != nil {
		op.NewCondition = func() join.Condition { return pairCondition(name, j.where, wireA, wireB) }
	}
	if j.between != nil {
		op.Times, op.Horizon = &join.Interval{Between: j.between}, horizon
	}
	join.InstallUnbounded(o.e, o.rowsSchema(keys.Columns(), rows), op, func() bool { return len(from.followers) > 0 })
	o.followWatermark(x)
	if horizon.Retention > 0 {
		o.p.ageRows(o.e.OwnState(), o.sources)
	}
	o.add(j.kind + " join on " + columnNames(keys.Columns()) + settings + x.text())
	o.defineStates()
	o.e.KeyColumns = keys.Columns()
	sendChanges(a, o, keyEncoder(keys, keyA), sideEncoder(o, x, 0, j.atA, wireA))
	sendChanges(b, o, keyEncoder(keys, keyB), sideEncoder(o, x, 1, j.atB, wireB))

	out := updatingOf(outputOf[identified[R]](o)).withOld(new(oldRows[R]))
	out.s.n.nullKeys = nullKeys
	if j.nulls == nullsEqual {
		out.NullsEqual()
	}
	from = newProducer(o.e, o.index, slices.Concat(keys.Columns(), rows))
	stored := o.stores(reflect.TypeFor[K]()).side(storedLeft, "left", reflect.TypeFor[A]())
	stored.results = from
	if wireB != nil {
		stored.side(storedRight, "right", reflect.TypeFor[B]())
	}
	if x.after == 0 && j.between == nil && j.where == nil {
		stored.rewrittenBy(func(r reshaping) plan.RewriteRow { return join.RewriteChunks(len(keys.Columns()), r.sides()) })
	}
	if o.retractor != nil || j.outer != [2]bool{} || j.semi && x.after > 0 {
		out.producers = []*producer{from}
		o.p.report.updating(name, "the joined rows")
	} else {
		o.p.report.appendOnly(name)
	}
	readableStageOf(o, out.s, func(t *operatorTask, key, encoded []byte) error {
		joined, err := join.ReadResult(encoded)
		if err != nil {
			return err
		}
		var r identified[R]
		if len(from.followers) > 0 {
			t.identity = joined.AppendIdentity(append(t.identity[:0], key...))
			if joined.Final {
				from.final(&t.rc, t.identity, &t.buf)
				return nil
			}
			r.ID = from.changed(&t.rc, t.identity, &t.buf)
		}
		if joined.Deleted && t.uncopied == nil {
			return nil
		}
		if x.after > 0 || j.between != nil {
			joined.DropStamps()
		}
		left, errLeft := decodeSide(wireA, joined.Numbers[0] > 0, joined.Rows[0])
		right, errRight := decodeSide(wireB, j.pairs && joined.Numbers[1] > 0, joined.Rows[1])
		makeRow := func() { r.Row = j.f(left, right) }
		switch err = cmp.Or(errLeft, errRight); {
		case err != nil:
		case joined.Deleted:
			if succeeds(makeRow) {
				out.old.push(&t.rc, r.Row)
			}
		case t.call(makeRow):
			emitUntimed(&t.rowsTask, r)
		}
		return err
	})
	return out
}

// sideEncoder returns the encoder for the rows of one side of a join.Unbounded. at returns a row's time, and is nil
// unless this is an interval join. If wire is nil, the row's fields are left out.
func sideEncoder[T any](o *operator, x Expiry, side byte, at func(T) time.Time, wire *value.Wire[T]) encoder[T] {
	return func(rc *rec, dst []byte, row T) ([]byte, error) {
		dst = append(dst, side)
		switch {
		case at != nil:
			ns, err := value.Nanos(at(row))
			dst = join.AppendStamp(dst, ns)
			if err != nil {
				return dst, err
			}
		case x.byEventTime(): // the TTL of a late row starts at the watermark
			dst = join.AppendStamp(dst, max(rc.time, int64(rc.tc.Watermark(o.e.OwnState().TimeSources))))
		case x.after > 0:
			dst = join.AppendStamp(dst, rc.tc.Batch.Time.UnixNano())
		}
		if wire == nil {
			return dst, nil
		}
		return wire.Append(dst, &row)
	}
}

// decodeSide returns one side of a result, or nil if it is absent.
func decodeSide[T any](wire *value.Wire[T], present bool, b []byte) (*T, error) {
	if !present {
		return nil, nil
	}
	row, err := decodeWire(wire, b)
	return &row, err
}
