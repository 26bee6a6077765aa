package engine

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/internal/plan"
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
// [ReadRanking], [ReadRows] and the command query read the results by that name.
func TopN[K comparable, T any](g GroupedRows[K, T], name string, n int, order Order[T]) Updating[Ranked[T]] {
	return TopRanks(g, name, Ranks{N: n}, order)
}

// Ties says how [TopRanks] ranks rows that are equal in its order.
type Ties uint8

// The ways to rank rows that tie.
const (
	BreakTies = Ties(topn.Break) // 1, 2, 3 by their fields, like ROW_NUMBER in SQL
	KeepTies  = Ties(topn.Share) // 1, 1, 3, like RANK
	DenseTies = Ties(topn.Dense) // 1, 1, 2, like DENSE_RANK
)

// Ranks selects the rows whose rank is above Offset and at most Offset+N.
type Ranks struct {
	N, Offset int
	Ties      Ties
}

func (r Ranks) check() error {
	switch {
	case r.N < 1:
		return fmt.Errorf("n is %d; it must be at least 1", r.N)
	case r.Offset < 0:
		return fmt.Errorf("the offset is %d; it must not be negative", r.Offset)
	case r.Ties > DenseTies:
		return fmt.Errorf("ties is %d; use BreakTies, KeepTies or DenseTies", r.Ties)
	}
	return nil
}

func (r Ranks) text(order string) string {
	text := fmt.Sprintf("first %d by %s", r.N, order) + [...]string{KeepTies: " with ties", DenseTies: " with dense ties"}[r.Ties]
	if r.Offset > 0 {
		text += fmt.Sprintf(" after %d", r.Offset)
	}
	return text
}

// TopRanks is [TopN] with an offset, or with ranks that rows can share. It returns all rows of a shared rank, however
// many there are.
func TopRanks[K comparable, T any](g GroupedRows[K, T], name string, ranks Ranks, order Order[T]) Updating[Ranked[T]] {
	s := selection{kind: "TopN", Ranks: ranks}
	return selectRows(g, name, s, order, func(rank int, row T) Ranked[T] { return Ranked[T]{rank, row} })
}

// DedupRows is [Dedup] with a [TTL] for an updating stream. Of the current rows of each group, it returns the first in the
// given order, then the first whose time is at least ttl later, and so on. The order must ascend, and begin with that
// time. For only the first or the last row of each group, use [TopN]. Each row whose whole key is null passes: see
// [Updating.NullsEqual].
//
// The state called name holds all current rows. [ReadRows] and the command query read the results by that name.
func DedupRows[K comparable, T any](g GroupedRows[K, T], name string, order Order[T], ttl time.Duration) Updating[T] {
	s := selection{kind: "DedupRows", Ranks: Ranks{N: 1}, gap: ttl}
	switch {
	case ttl <= 0:
		s.err = fmt.Errorf("the TTL is %s; it must be positive", ttl)
	case order.check() == nil && (!order.beginsWithTime() || slices.Contains(order.descending, true)):
		s.err = errors.New("the order must begin with a time.Time, and use only Ascending")
	}
	return selectRows(g, name, s, order, func(_ int, row T) T { return row })
}

// selection holds the settings of a topn.Operator.
type selection struct {
	kind string // the function, for errors
	Ranks
	gap time.Duration
	err error
}

func (s selection) text(order string) string {
	if s.gap > 0 {
		return fmt.Sprintf("first by %s, at least %s apart", order, s.gap)
	}
	return s.Ranks.text(order)
}

func selectRows[K comparable, T, R any](
	g GroupedRows[K, T], name string, ranks selection, order Order[T], result func(rank int, row T) R,
) Updating[R] {
	o := newOperator(name, inputOf(g.u.s))
	wire, err := value.WireOf[T]()
	if err = cmp.Or(ranks.err, ranks.check(), err, order.check()); err != nil {
		o.p.errorf("%s %s: %w", ranks.kind, name, err)
	}
	if err != nil || g.codec == nil {
		return updatingOf(outputOf[identified[R]](o))
	}
	key, step := g.codec.Columns(), ranks.text(order.text())
	rows := append(storedColumns[T]("row"), state.Column{Name: step})
	o.retract(g.u.producers, slices.Concat(key, rows))
	op := topn.Operator{
		N: ranks.N, Offset: ranks.Offset, Ties: topn.Ties(ranks.Ties), Descending: order.descending, AppendOnly: o.retractor == nil,
		Gap: int64(ranks.gap),
	}
	var nullKeys *plan.NullKeys
	if ranks.gap > 0 {
		nullKeys = separateNulls[K](o.e, plan.IsAllNull)
	}
	topn.Install(o.e, o.rowsSchema(key, rows), op)
	o.add(step + " per " + columnNames(key))
	o.defineStates()
	identifies := key
	if ranks.Ties == BreakTies && ranks.gap == 0 {
		o.p.report.updating(name, columnNames(key)+" and the rank")
	} else {
		identifies = slices.Concat(key, rows)
		o.p.report.updating(name, "the whole row")
	}
	o.e.KeyColumns = g.codec.Columns()
	encodeOrder := order.encoderIn(o.p, ranks.kind+" "+name)
	sendChanges(g.u, o, keyEncoder(g.codec, g.key), func(_ *rec, dst []byte, row T) (_ []byte, err error) {
		if dst, err = encodeOrder(dst, row); err != nil {
			return dst, err
		}
		return wire.Append(dst, &row)
	})

	out, from := outputOf[identified[R]](o), newProducer(o.e, o.index, identifies)
	out.n.nullKeys = nullKeys
	stored := o.stores(reflect.TypeFor[K]()).rows(reflect.TypeFor[T]()).sortedBy("", order.goTypes)
	stored.results = from
	if op.CanRewrite() {
		stored.rewrittenBy(func(r reshaping) plan.RewriteRow {
			return op.Rewrite(afterValues(len(order.types), r.values(storedValue)))
		})
	}
	decode := func(r topn.Ranked) (R, error) {
		fields, err := skipValues(r.Row, len(order.types))
		if err != nil {
			return *new(R), err
		}
		row, err := decodeWire(wire, fields)
		return result(int(r.Rank), row), err
	}
	readableStageOf(o, out, func(t *operatorTask, key, b []byte) error {
		r, err := topn.ReadRanked(b)
		if err != nil {
			return err
		}
		t.identity = r.AppendIdentity(append(t.identity[:0], key...))
		id := from.changed(&t.rc, t.identity, &t.buf)
		if r.Deleted {
			return nil
		}
		row, err := decode(r)
		if err == nil {
			emitUntimed(&t.rowsTask, identified[R]{id, row})
		}
		return err
	})
	old := new(oldRows[R])
	o.p.emitsOld(o.e, func(rc *rec, _, b []byte) error {
		r, err := topn.ReadRanked(b)
		if err != nil {
			return err
		}
		row, err := decode(r)
		if err == nil {
			old.push(rc, row)
		}
		return err
	})
	return updatingOf(out, from).withOld(old)
}
