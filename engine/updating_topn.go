package engine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/state"
)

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
func TopN[K comparable, T any](g GroupedRows[K, T], name string, n int, order Order[T]) Updating[Ranked[T]] {
	o := newOperator(name, inputOf(g.u.s))
	wire, err := value.WireOf[T]()
	if err = cmp.Or(err, order.check()); n < 1 {
		err = fmt.Errorf("n is %d; it must be at least 1", n)
	}
	if err != nil {
		o.p.errorf("TopN %s: %w", name, err)
	}
	if err != nil || g.codec == nil {
		return updatingOf(outputOf[identified[Ranked[T]]](o))
	}
	key, step := g.codec.Columns(), fmt.Sprintf("first %d by %s", n, order.text())
	rows := append(storedColumns[T]("row"), state.Column{Name: step})
	o.retract(g.u.producers, slices.Concat(key, rows))
	topn.Install(o.e, o.rowsSchema(key, rows), topn.Operator{N: n, Descending: order.descending, AppendOnly: o.retractor == nil})
	o.add(step + " per " + columnNames(key))
	o.defineStates()
	o.p.report.updating(name, columnNames(key)+" and the rank")
	sendChanges(g.u, o, keyEncoder(g.codec, g.key), func(_ *rec, dst []byte, row T) (_ []byte, err error) {
		if dst, err = order.encode(dst, row); err != nil {
			return dst, err
		}
		return wire.Append(dst, &row)
	})

	out, from := outputOf[identified[Ranked[T]]](o), newProducer(o.e, o.index, key)
	stageOf(o.e, out, func(t *operatorTask[identified[Ranked[T]]], key, b []byte) error {
		r, err := topn.ReadRanked(b)
		if err != nil {
			return err
		}
		t.identity = value.AppendKeyInt(append(t.identity[:0], key...), r.Rank)
		id := from.changed(&t.rc, t.identity, &t.buf)
		if r.Row == nil {
			return nil
		}
		if r.Row, err = skipValues(r.Row, len(order.types)); err != nil {
			return err
		}
		row, err := decodeWire(wire, r.Row)
		if err == nil {
			t.emit(identified[Ranked[T]]{id, Ranked[T]{int(r.Rank), row}})
		}
		return err
	})
	return updatingOf(out, from)
}
