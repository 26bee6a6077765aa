package engine

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Side is one grouped input of a [MultiReduce], [MultiJoin] or [JoinBetween]. It can be used only once.
type Side[K comparable, T any] struct {
	g     Grouped[K, T]
	outer bool
	of    *reduction
	index int
}

// AnySide is a [Side] with any value type.
type AnySide[K comparable] interface {
	attach(r *reduction, index int)
	required() bool
	pipeline() *Pipeline
}

// Inner returns a side that must have values for a key. It is Trident's JoinType.INNER.
func Inner[K comparable, T any](g Grouped[K, T]) *Side[K, T] { return &Side[K, T]{g: g} }

// Outer returns a side that may have no values for a key. It is Trident's JoinType.OUTER.
func Outer[K comparable, T any](g Grouped[K, T]) *Side[K, T] { return &Side[K, T]{g: g, outer: true} }

// Group holds the values of all sides for one key in one batch. It is valid until the function that receives it
// returns.
type Group[K comparable] struct {
	Key   K
	of    *reduction
	sides []side
}

// Rows returns the side's values, ordered by source id, topic, partition and offset. The caller may keep them.
func (s *Side[K, T]) Rows(g *Group[K]) []T { return rowsOf[T](s.of, s.index, g.of, g.sides) }

// Row returns the side's value in a row of a MultiJoin, or nil if an outer side has none. The caller may keep it.
func (s *Side[K, T]) Row(j *Joined[K]) *T {
	vals := rowsOf[T](s.of, s.index, j.of, j.sides)
	if at := j.at[s.index]; at >= 0 {
		return &vals[at]
	}
	return nil
}

func rowsOf[T any](mine *reduction, index int, of *reduction, sides []side) []T {
	if mine == nil || mine != of {
		panic("engine: a Side is read in a MultiReduce or MultiJoin that it was not passed to")
	}
	return sides[index].(*sideOf[T]).vals
}

// Joined is one row of a MultiJoin. It is valid until the function that receives it returns.
type Joined[K comparable] struct {
	Key   K
	of    *reduction
	sides []side
	at    []int // by side: the number of its row; -1: none
}

// reduction is an exchange that brings several grouped streams together.
type reduction struct {
	p        *Pipeline
	e        *plan.Exchange
	index    int
	what     string
	newSides []func() side
	after    func(trail *trail, sources []*sourceDef, timed bool)
}

func (s *Side[K, T]) required() bool      { return !s.outer }
func (s *Side[K, T]) pipeline() *Pipeline { return s.g.s.p }

func (s *Side[K, T]) attach(r *reduction, index int) {
	p := r.p
	if s.of != nil {
		p.errorf("%s: a Side is used twice; call Inner or Outer again for each use", r.what)
		return
	}
	s.of, s.index = r, index
	r.after(s.g.s.trail, s.g.s.sources, s.g.s.timed)
	wire, err := value.WireOf[T]()
	switch {
	case s.g.s.p != p:
		p.reportForeignStream(r.what, s.g.s.p)
		return
	case s.g.windows != nil:
		p.errorf("%s: it matches values within a batch, so its streams cannot be windowed", r.what)
		return
	case s.g.codec == nil:
		return // GroupBy has recorded the error
	case err != nil:
		p.errorf("%s: %w", r.what, err)
		return
	}
	r.newSides = append(r.newSides, func() side { return &sideOf[T]{wire: wire} })
	r.e.KeyColumns = s.g.codec.Columns()
	keys := groupOf(s.g)
	keys.in.sendRows(r.e, r.index, index, 0, wire.Any(), keys.byKey)
}

// taker applies an operator to one group. matchless says that the key of a join has a null, and matches nothing.
type taker[K comparable] func(t *rowsTask, key K, rows []row, matchless bool)

// reduce declares an operator that brings the values of several sides together by key. Each task calls begin to get the
// function that processes its groups. A group that lacks a required side is skipped.
func reduce[R any, K comparable](kind string, sides []AnySide[K], begin func(r *reduction, step string) taker[K]) Stream[R] {
	p := sides[0].pipeline()
	suffix := ""
	if len(sides) > 2 {
		suffix = fmt.Sprintf(" of %d streams", len(sides))
	}
	out, e, index := rowsStage[R](p, kind, suffix)
	p.report.dependsOnBatches(&out.n.step, perBatch)
	r := &reduction{p: p, e: e, index: index, what: kind}
	r.after = func(t *trail, sources []*sourceDef, timed bool) {
		after(out.flow, &flow{trail: t, sources: sources, timed: timed})
	}
	for i, s := range sides {
		s.attach(r, i)
	}
	key, err := value.KeyOf[K]()
	if err != nil {
		return out // GroupBy has recorded the error
	}
	e.Next = func() plan.StageTask {
		take := begin(r, e.Name)
		t := &rowsTask{chains: chains{n: out.n}, stage: e}
		for _, f := range r.newSides {
			t.sides = append(t.sides, f())
		}
		t.take = func(t *rowsTask, k []byte, rows []row) error {
			for i, s := range sides {
				if s.required() && t.sides[i].size() == 0 {
					return nil
				}
			}
			key, err := key.Decode(k)
			if err != nil {
				return batch.NewError(batch.Permanent, batch.CodeInternal, e.Name, fmt.Errorf("key %s: %w", value.KeyText(k), err), "")
			}
			take(t, key, rows, e.NullKeys.MatchesNothing(k))
			return nil
		}
		return t
	}
	return out
}

// MultiReduce calls f with each key's values from several grouped streams, within each batch, and f may emit any number
// of values. It is Trident's multiReduce. Keys are processed by shard and then in key order, and a key is skipped if an
// [Inner] side has no values for it. If f fails or panics, the key is a bad row and what the call emitted is dropped.
// If all streams have event times, a result has the latest event time of its key's values. All fields of the value
// types must be exported.
func MultiReduce[K comparable, R any](f func(b *Batch, g *Group[K], emit func(R)) error, first AnySide[K], others ...AnySide[K]) Stream[R] {
	out := reduce[R]("multi_reduce", append([]AnySide[K]{first}, others...), func(r *reduction, step string) taker[K] {
		view := &Batch{step: step}
		var held []R
		emit := func(v R) { held = append(held, v) }
		return func(t *rowsTask, key K, rows []row, _ bool) {
			rc := &t.rc
			view.rc = rc
			clear(held)
			held = held[:0]
			var err error
			g := &Group[K]{Key: key, of: r, sides: t.sides}
			if !rc.guard(step, func() { err = f(view, g, emit) }) {
				return
			}
			if err != nil {
				rc.bad(step, err)
				return
			}
			time, mayBeLate := latest(rows)
			for _, v := range held {
				emitTimed(t, v, time, mayBeLate)
			}
		}
	})
	out.p.watch(&out.n.step, probe.Func3(&f))
	return out
}

// latest returns the event time of a result that is derived from rows, which is the latest of their times. The result
// can be late only if all of the rows can.
func latest(rows []row) (time int64, mayBeLate bool) {
	time, mayBeLate = txstate.NoTime, true
	for i := range rows {
		time = max(time, rows[i].time)
		mayBeLate = mayBeLate && rows[i].mayBeLate
	}
	return time, mayBeLate
}
