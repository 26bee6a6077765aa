package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/changelog"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/state"
)

// Order is one sort key of [TopN]: see [Ascending] and [Descending].
type Order[T any] struct {
	descending bool
	columns    []state.Column
	encode     func(dst []byte, row T) ([]byte, error)
	err        error
}

// Ascending puts the rows with the least value of f first. V is a type that [GroupBy] accepts as a key. Null is less
// than any other value, and a struct is compared field by field.
func Ascending[T any, V comparable](f func(T) V) Order[T] {
	if _, err := value.KeyOf[V](); err != nil { // a row could also hold JSON text, which has no useful order
		return Order[T]{err: err}
	}
	codec, err := value.RowOf[V]()
	if err != nil {
		return Order[T]{err: err}
	}
	return Order[T]{
		columns: codec.Columns(),
		encode:  func(dst []byte, row T) ([]byte, error) { return codec.Encode(dst, f(row)) },
	}
}

// Descending is the reverse of [Ascending].
func Descending[T any, V comparable](f func(T) V) Order[T] {
	o := Ascending(f)
	o.descending = true
	return o
}

// Ranked is a result of [TopN].
type Ranked[T any] struct {
	Rank int // from 1, within the group
	Row  T
}

// TopN returns the first n rows of each group in the given order, with their ranks, like ROW_NUMBER() <= n in SQL. When
// one of them is retracted, the next moves up. Rows that tie are ordered by their fields, so the result does not depend
// on the order of arrival.
//
// The operator's state is called name. It holds all current rows, or only n for each group if the input is append-only.
func TopN[K comparable, T any](g GroupedRows[K, T], name string, n int, order ...Order[T]) Updating[Ranked[T]] {
	o := newOperator(name, inputOf(g.u.s))
	wire, err := value.WireOf[T]()
	if err == nil {
		err = checkOrder(n, order)
	}
	if err != nil {
		o.p.errorf("TopN %s: %w", name, err)
	}
	if err != nil || g.codec == nil {
		return updatingOf(outputOf[identified[Ranked[T]]](o))
	}
	var descending []bool
	var texts []string
	for _, by := range order {
		for _, c := range by.columns {
			if by.descending {
				c.Type += " desc"
			}
			descending, texts = append(descending, by.descending), append(texts, c.Type)
		}
	}
	key, step := g.codec.Columns(), fmt.Sprintf("first %d by %s", n, strings.Join(texts, ", "))
	rows := append(storedColumns[T]("row"), state.Column{Name: step})
	o.retract(g.u.producers, slices.Concat(key, rows))
	o.keepRows(key, rows)
	o.e.Operator = func() plan.Operator {
		return &changelog.TopN{N: n, Descending: descending, AppendOnly: o.retractor == nil}
	}
	o.add(step + " per " + columnNames(key))
	o.defineStates()
	sendChanges(g.u, o, keyEncoder(g.codec, g.key), func(_ *rec, dst []byte, row T) (_ []byte, err error) {
		for _, by := range order {
			if dst, err = by.encode(dst, row); err != nil {
				return dst, err
			}
		}
		return wire.Append(dst, &row)
	})

	out, from := outputOf[identified[Ranked[T]]](o), newProducer(o.e, o.index, key)
	stageOf(o.e, out, func(t *operatorTask[identified[Ranked[T]]], key, b []byte) error {
		r, err := changelog.ReadRanked(b)
		if err != nil {
			return err
		}
		t.identity = value.AppendKeyInt(append(t.identity[:0], key...), r.Rank)
		id := from.changed(&t.rc, t.identity, &t.buf)
		if r.Row == nil {
			return nil
		}
		for range descending {
			if _, r.Row, err = value.ViewBinary(r.Row); err != nil {
				return err
			}
		}
		row, err := decodeWire(wire, r.Row)
		if err == nil {
			t.emit(identified[Ranked[T]]{id, Ranked[T]{int(r.Rank), row}})
		}
		return err
	})
	return updatingOf(out, from)
}

func checkOrder[T any](n int, order []Order[T]) error {
	if n < 1 {
		return fmt.Errorf("n is %d; it must be at least 1", n)
	}
	for _, by := range order {
		if by.err != nil {
			return by.err
		}
	}
	if len(order) == 0 || slices.ContainsFunc(order, func(by Order[T]) bool { return by.encode == nil }) {
		return errors.New("it has no order; pass engine.Ascending or engine.Descending")
	}
	return nil
}
