package engine

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// BatchJoin is an inner join of the values of a and b that have equal keys and are in the same batch, as in Trident.
// These rules also apply to the other batch joins and to [BatchMultiJoin]:
//
//   - Values in different batches never match, so the result depends on batch boundaries. Those are recorded, so a
//     replay gives the same result. To match by event time instead, use [Join].
//   - A key with a null matches nothing: see [Stream.NullsEqual].
//   - Values are serialized between tasks, so all fields of their types must be exported.
//   - Values are ordered by source id, topic, partition and offset. The rows of a key are ordered by the later of their
//     values, then by the earlier one, so swapping the sides changes neither the rows nor their order.
func BatchJoin[K comparable, A, B, R any](a Stream[A], b Stream[B], keyA func(A) K, keyB func(B) K, f func(a A, b B) R) Stream[R] {
	l, r := Inner(GroupBy(a, keyA)), Inner(GroupBy(b, keyB))
	out := joinBatch("join", []AnySide[K]{l, r}, func(j *Joined[K]) R { return f(*l.Row(j), *r.Row(j)) })
	out.p.watch(&out.n.step, probe.Func2(&f))
	return out
}

// BatchLeftJoin is like [BatchJoin], but also keeps each value of a that has no match in the batch. f then receives
// nil.
func BatchLeftJoin[K comparable, A, B, R any](a Stream[A], b Stream[B], keyA func(A) K, keyB func(B) K, f func(a A, b *B) R) Stream[R] {
	l, r := Inner(GroupBy(a, keyA)), Outer(GroupBy(b, keyB))
	out := joinBatch("left_join", []AnySide[K]{l, r}, func(j *Joined[K]) R { return f(*l.Row(j), r.Row(j)) })
	out.p.watch(&out.n.step, probe.Func2(&f))
	return out
}

// BatchRightJoin is like [BatchJoin], but also keeps each value of b that has no match in the batch. f then receives
// nil.
func BatchRightJoin[K comparable, A, B, R any](a Stream[A], b Stream[B], keyA func(A) K, keyB func(B) K, f func(a *A, b B) R) Stream[R] {
	l, r := Outer(GroupBy(a, keyA)), Inner(GroupBy(b, keyB))
	out := joinBatch("right_join", []AnySide[K]{l, r}, func(j *Joined[K]) R { return f(l.Row(j), *r.Row(j)) })
	out.p.watch(&out.n.step, probe.Func2(&f))
	return out
}

// BatchFullJoin is like [BatchJoin], but also keeps the unmatched values of both streams. f receives nil for the
// missing side.
func BatchFullJoin[K comparable, A, B, R any](a Stream[A], b Stream[B], keyA func(A) K, keyB func(B) K, f func(a *A, b *B) R) Stream[R] {
	l, r := Outer(GroupBy(a, keyA)), Outer(GroupBy(b, keyB))
	out := joinBatch("full_join", []AnySide[K]{l, r}, func(j *Joined[K]) R { return f(l.Row(j), r.Row(j)) })
	out.p.watch(&out.n.step, probe.Func2(&f))
	return out
}

// BatchAntiJoin keeps the values of a for which b has none with the same key in the batch.
func BatchAntiJoin[K comparable, A, B any](a Stream[A], b Stream[B], keyA func(A) K, keyB func(B) K) Stream[A] {
	l, r := Inner(GroupBy(a, keyA)), Outer(GroupBy(b, keyB))
	out := reduce[A]("anti_join", []AnySide[K]{l, r}, func(*reduction, string) taker[K] {
		return func(t *rowsTask, _ K, rows []row, matchless bool) {
			if t.sides[1].size() > 0 && !matchless {
				return
			}
			for _, r := range rows {
				if r.side == 0 {
					emitTimed(t, t.sides[0].(*sideOf[A]).vals[r.at], r.time, r.mayBeLate)
				}
			}
		}
	})
	out.n.nullKeys = separateNulls[K](out.n.stage, plan.HasNull)
	return out
}

// MultiJoin is [BatchMultiJoin] for branches of one source. It refuses streams of several sources, because their values
// share a batch only by chance.
func MultiJoin[K comparable, R any](f func(j *Joined[K]) R, first AnySide[K], others ...AnySide[K]) Stream[R] {
	out := BatchMultiJoin(f, first, others...)
	if sources := out.sources; len(sources) > 1 {
		out.p.errorf("MultiJoin: it would match the values of the sources %s and %s only if they happen to be in the "+
			"same batch; use JoinRows to match all values, Join to match by event time, or BatchMultiJoin if that is intended",
			sources[0].plan.ID, sources[1].plan.ID)
	}
	return out
}

// BatchMultiJoin joins any number of streams within each batch, like Trident's join of several streams. Each combination of
// a key's values is one row. A key is skipped if an [Inner] side has no values for it, and an [Outer] side without
// values contributes nil. f gets the row's values with side.Row(j). If all streams have event times, a row has the
// latest event time of its values.
func BatchMultiJoin[K comparable, R any](f func(j *Joined[K]) R, first AnySide[K], others ...AnySide[K]) Stream[R] {
	return joinBatch("join", append([]AnySide[K]{first}, others...), f)
}

func joinBatch[K comparable, R any](kind string, sides []AnySide[K], f func(j *Joined[K]) R) Stream[R] {
	out := reduce[R](kind, sides, func(r *reduction, step string) taker[K] {
		return func(t *rowsTask, key K, rows []row, matchless bool) {
			j := &Joined[K]{Key: key, of: r, sides: t.sides, at: slices.Repeat([]int{-1}, len(t.sides))}
			c := combiner{rows: rows, places: make([][]int, len(t.sides)), at: j.at}
			for i := range rows {
				c.places[rows[i].side] = append(c.places[rows[i].side], i)
			}
			for _, places := range c.places {
				if len(places) > 0 {
					c.missing++
				}
			}
			c.emit = func(time int64, mayBeLate bool) bool {
				var v R
				if t.rc.guard(step, func() { v = f(j) }) {
					emitTimed(t, v, time, mayBeLate)
				}
				return t.rc.err == nil
			}
			if matchless {
				c.eachAlone(func(side int) bool { return sides[side].required() })
			} else {
				c.combine(len(rows), txstate.NoTime, true)
			}
		}
	})
	out.n.nullKeys = separateNulls[K](out.n.stage, plan.HasNull)
	out.p.watch(&out.n.step, probe.Func1(&f))
	return out
}

// combiner enumerates the combinations of a group's rows. A combination has one row from each side that has rows.
// Combinations are ordered by their last row, then by their second to last, and so on.
type combiner struct {
	rows    []row
	places  [][]int // by side: the indexes of its rows in rows
	missing int     // the number of sides that have rows, but no chosen row yet
	at      []int   // by side: the chosen row's number within the side, or -1
	emit    func(time int64, mayBeLate bool) bool
}

// eachAlone emits each row without any other, unless another side is required.
func (c *combiner) eachAlone(isRequired func(side int) bool) {
	for _, r := range c.rows {
		needsMatch := false
		for side := range c.at {
			needsMatch = needsMatch || side != r.side && isRequired(side)
		}
		if needsMatch {
			continue
		}
		c.at[r.side] = r.at
		more := c.emit(r.time, r.mayBeLate)
		c.at[r.side] = -1
		if !more {
			return
		}
	}
}

// combine emits each combination that completes the rows chosen so far with rows whose index is below limit. It returns
// false as soon as emit does.
func (c *combiner) combine(limit int, time int64, mayBeLate bool) bool {
	if c.missing == 0 {
		return c.emit(time, mayBeLate)
	}
	// Rows are chosen from last to first, so every other missing side must have a row before the one chosen now.
	from := 0
	var lists [][]int
	for s, places := range c.places {
		if c.at[s] < 0 && len(places) > 0 {
			from = max(from, places[0])
			lists = append(lists, places)
		}
	}
	for i, places := range lists {
		at, _ := slices.BinarySearch(places, from)
		lists[i] = places[at:]
	}
	for {
		next := -1 // the list with the next row
		for i, places := range lists {
			if len(places) > 0 && places[0] < limit && (next < 0 || places[0] < lists[next][0]) {
				next = i
			}
		}
		if next < 0 {
			return true
		}
		i := lists[next][0]
		lists[next] = lists[next][1:]
		r := &c.rows[i]
		c.at[r.side] = r.at
		c.missing--
		more := c.combine(i, max(time, r.time), mayBeLate && r.mayBeLate)
		c.at[r.side] = -1
		c.missing++
		if !more {
			return false
		}
	}
}
