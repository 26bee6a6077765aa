package engine

import (
	"fmt"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// PartitionAggregate emits one aggregate for each partition that has values in a batch. It is Trident's
// partitionAggregate. The partitions are those of the sources, or of the repartitioning, join or aggregate upstream. R
// is as for [BatchAggregate]. If a downstream step fails on a result, that is a bad record at the offset of the
// partition's last record.
func PartitionAggregate[R, T any](s Stream[T], a agg.Aggregation[T]) Stream[R] {
	out := derive[R](s)
	out.timed = false
	a = watchedAggregation(s.p, &out.n.step, a)
	out.n.named(s.p, "partition_aggregate", ": "+aggregateNames(a.Columns()))
	s.p.report.dependsOnBatches(&out.n.step, perBatch)
	if err := a.Err(); err != nil {
		s.p.errorf("PartitionAggregate: %w", err)
		return out
	}
	boxed := boxAggregation(a)
	written := cellWriters(cellTypes(boxed))
	if _, err := decoderOf[R](a.Columns(), written); err != nil {
		s.p.errorf("PartitionAggregate: %w", err)
		return out
	}
	s.p.noteCells(out.n.step, cellTypes(boxed))
	anyStream{s.flow, s.n}.attachBoxed(func(b *builder) push[any] {
		step := out.n.step
		next := consumersOf(out, b)
		dec, err := decoderOf[R](a.Columns(), written)
		if err != nil {
			panic(err) // the same call succeeded above
		}
		table, live := boxed.newTable(), false
		locator := newLocator(step, a, false)
		total := newCustomTotal(customOf(step, a))
		var delta, cells []byte
		b.begin = append(b.begin, func(*rec) {
			table.cells.Reset()
			table.cells.New()
			locator.reset()
			live = false
		})
		b.end = append(b.end, func(rc *rec) {
			if !live {
				return
			}
			delta = locator.appendDelta(rc, delta[:0], table.cells, 0, nil)
			var r R
			var err error
			if total == nil {
				cells, err = a.Update(cells[:0], nil, delta)
			} else {
				cells = total.of(rc, nil, delta)
				if cells == nil {
					return
				}
			}
			if err == nil {
				err = dec(cells, &r)
			}
			if err != nil {
				rc.fail(aggregateError(step, err).At(rc.tc.Partition, rc.offset))
				return
			}
			rc.r = nil
			rc.key = nil
			rc.from = nil
			rc.wire = nil
			rc.time, rc.mayBeLate = txstate.NoTime, false
			next(rc, r)
		})
		return func(rc *rec, box any) {
			var err error
			if b.careful {
				var ok bool
				if ok, err = addCarefully(rc, table, locator, 0, step, box); !ok && err == nil {
					return
				}
			} else if err = table.add(0, box); isBadRecord(err) {
				if rc.tc.Policy(plan.RejectBad, step) != plan.Stop {
					panic(err) // reruns the task in careful mode, which can undo a partial Add
				}
				rc.bad(step, err)
				return
			}
			if err != nil {
				rc.fail(aggregateError(step, err).At(rc.tc.Partition, rc.offset))
				return
			}
			locator.note(rc, 0)
			live = true
		}
	})
	return out
}

func aggregateError(step string, err error) *batch.Error {
	code := batch.CodeUserError
	if batch.KindOf(err) == batch.Permanent {
		code = batch.CodeOf(err)
	}
	return batch.NewError(batch.Permanent, code, step, err, "nothing of this batch was applied; use a wider type")
}

// AggregateAll aggregates all values of a stream into a state with one row, whose key is true. It is Trident's
// persistentAggregate on an ungrouped stream.
func AggregateAll[T any](s Stream[T], name string, a agg.Aggregation[T]) *State[bool] {
	return Aggregate(all(s), name, a)
}

// all puts all values into one group.
func all[T any](s Stream[T]) Grouped[bool, T] {
	key, err := value.KeyOf[bool]("all")
	if err != nil {
		panic(fmt.Sprintf("engine: a bool as a key: %v", err))
	}
	return Grouped[bool, T]{s: s, key: new(func(T) bool { return true }), codec: key, late: new(lateRecords)}
}

// BatchAggregateAll emits one aggregate for each batch that has values. It is Trident's aggregate on an ungrouped
// stream. R and name are as for [BatchAggregate].
//
// In a [Query], it also emits the aggregate of no values: counts and sums are 0, lists are empty, and agg.Fold gives its
// initial value. It emits nothing for agg.Reduce and agg.Combine, or if a result such as a minimum is null and R cannot
// hold that.
func BatchAggregateAll[R, T any](s Stream[T], name string, a agg.Aggregation[T]) Stream[R] {
	totals := BatchAggregate[R](all(s), name, a)
	out := derive[R](totals)
	out.n.step = name
	attach(totals, func(b *builder) push[Total[bool, R]] {
		next := consumersOf(out, b)
		return func(rc *rec, v Total[bool, R]) { next(rc, v.Value) }
	})
	if s.p.outer != nil {
		emitEmptyTotal(out, a)
	}
	return out
}
