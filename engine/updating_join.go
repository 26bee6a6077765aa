package engine

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/changelog"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
)

// JoinRows returns f of each pair of current rows of a and b that have equal keys: an inner join without a time bound.
// A change on either side updates the result. Null keys are equal to each other, as in [GroupBy].
//
// The operator's state is called name. It holds each row until it is retracted, so it grows without bound if a side is
// append-only. The interval joins ([Join]) keep rows only for a time.
func JoinRows[K comparable, A, B, R any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, f func(a A, b B) R,
) Updating[R] {
	j := rowJoin[A, B, R]{kind: "inner", pairs: true, f: func(a *A, b *B) R { return f(*a, *b) }}
	return joinRows(j, a, b, name, keyA, keyB)
}

// LeftJoinRows is [JoinRows] that also keeps each row of a while b has no match for it. f then receives nil.
func LeftJoinRows[K comparable, A, B, R any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, f func(a A, b *B) R,
) Updating[R] {
	j := rowJoin[A, B, R]{kind: "left", pairs: true, outer: [2]bool{true, false}}
	j.f = func(a *A, b *B) R { return f(*a, b) }
	return joinRows(j, a, b, name, keyA, keyB)
}

// RightJoinRows is [JoinRows] that also keeps each row of b while a has no match for it. f then receives nil.
func RightJoinRows[K comparable, A, B, R any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, f func(a *A, b B) R,
) Updating[R] {
	j := rowJoin[A, B, R]{kind: "right", pairs: true, outer: [2]bool{false, true}}
	j.f = func(a *A, b *B) R { return f(a, *b) }
	return joinRows(j, a, b, name, keyA, keyB)
}

// FullJoinRows is [JoinRows] that also keeps the rows of both sides that have no match. f receives nil for the other.
func FullJoinRows[K comparable, A, B, R any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K, f func(a *A, b *B) R,
) Updating[R] {
	return joinRows(rowJoin[A, B, R]{kind: "full", pairs: true, outer: [2]bool{true, true}, f: f}, a, b, name, keyA, keyB)
}

// SemiJoinRows keeps each row of a while b has a row with the same key, like EXISTS in SQL. See [JoinRows].
func SemiJoinRows[K comparable, A, B any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K,
) Updating[A] {
	j := rowJoin[A, B, A]{kind: "semi", semi: true, f: func(a *A, _ *B) A { return *a }}
	return joinRows(j, a, b, name, keyA, keyB)
}

// AntiJoinRows keeps each row of a while b has no row with the same key, like NOT EXISTS in SQL. See [JoinRows].
func AntiJoinRows[K comparable, A, B any](
	a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K,
) Updating[A] {
	j := rowJoin[A, B, A]{kind: "anti", outer: [2]bool{true, false}, f: func(a *A, _ *B) A { return *a }}
	return joinRows(j, a, b, name, keyA, keyB)
}

// rowJoin is a kind of join. pairs, outer and semi are as in changelog.Join.
type rowJoin[A, B, R any] struct {
	kind        string
	pairs, semi bool
	outer       [2]bool
	f           func(a *A, b *B) R
}

func joinRows[K comparable, A, B, R any](
	j rowJoin[A, B, R], a Updating[A], b Updating[B], name string, keyA func(A) K, keyB func(B) K,
) Updating[R] {
	o := newOperator(name, inputOf(a.s), inputOf(b.s))
	keys, errKeys := value.KeyOf[K]()
	wireA, errA := value.WireOf[A]()
	var wireB *value.Wire[B] // nil if only the keys of b matter
	var errB error
	rows := storedColumns[A]("left")
	if j.pairs {
		wireB, errB = value.WireOf[B]()
		rows = append(rows, storedColumns[B]("right")...)
	}
	if err := cmp.Or(errKeys, errA, errB); err != nil {
		o.p.errorf("join %s: %w", name, err)
		return updatingOf(outputOf[identified[R]](o))
	}
	o.retract(unionOf(a.producers, b.producers), slices.Concat(keys.Columns(), rows))
	o.keepRows(keys.Columns(), rows)
	o.e.Operator = func() plan.Operator { return &changelog.Join{Pairs: j.pairs, Outer: j.outer, Semi: j.semi} }
	o.add(j.kind + " join on " + columnNames(keys.Columns()))
	o.defineStates()
	sendChanges(a, o, keyEncoder(keys, keyA), sideEncoder(0, wireA))
	sendChanges(b, o, keyEncoder(keys, keyB), sideEncoder(1, wireB))

	out := updatingOf(outputOf[identified[R]](o))
	if o.retractor != nil || j.outer != [2]bool{} {
		out.producers = []*producer{newProducer(o.e, o.index, slices.Concat(keys.Columns(), rows))}
	}
	stageOf(o.e, out.s, func(t *operatorTask[identified[R]], key, encoded []byte) error {
		joined, err := changelog.ReadJoined(encoded)
		if err != nil {
			return err
		}
		var r identified[R]
		for _, from := range out.producers {
			t.identity = joined.AppendIdentity(append(t.identity[:0], key...))
			r.ID = from.changed(&t.rc, t.identity, &t.buf)
		}
		if joined.Deleted {
			return nil
		}
		left, errLeft := decodeSide(wireA, joined.Numbers[0] > 0, joined.Rows[0])
		right, errRight := decodeSide(wireB, joined.Numbers[1] > 0, joined.Rows[1])
		if err = cmp.Or(errLeft, errRight); err == nil && t.call(func() { r.Row = j.f(left, right) }) {
			t.emit(r)
		}
		return err
	})
	return out
}

// sideEncoder encodes a row of changelog.Join. Without a wire the row has no fields.
func sideEncoder[T any](side byte, wire *value.Wire[T]) encoder[T] {
	return func(_ *rec, dst []byte, row T) ([]byte, error) {
		if dst = append(dst, side); wire == nil {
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
