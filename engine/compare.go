package engine

import (
	"cmp"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// BatchMin emits the least value of each batch that has any. compare is as for slices.SortFunc. Of equal values it
// emits the first by source id, topic, partition and offset. All fields of T must be exported. If compare panics, the
// later value is a bad record; the first value is compared with itself.
func (s Stream[T]) BatchMin(compare func(a, b T) int) Stream[T] {
	return extreme(s, "batch_min", func(a, b T) bool { return compare(b, a) < 0 })
}

// BatchMax is like [Stream.BatchMin] for the greatest value.
func (s Stream[T]) BatchMax(compare func(a, b T) int) Stream[T] {
	return extreme(s, "batch_max", func(a, b T) bool { return compare(b, a) > 0 })
}

// BatchMinBy emits the first value of each batch for which by is least. NaN is less than any number.
func BatchMinBy[N cmp.Ordered, T any](s Stream[T], by func(T) N) Stream[T] {
	return s.BatchMin(func(a, b T) int { return cmp.Compare(by(a), by(b)) })
}

// BatchMaxBy emits the first value of each batch for which by is greatest.
func BatchMaxBy[N cmp.Ordered, T any](s Stream[T], by func(T) N) Stream[T] {
	return s.BatchMax(func(a, b T) int { return cmp.Compare(by(a), by(b)) })
}

// extreme emits one value per batch: each task sends its best, and the next stage chooses among them. better reports
// whether b replaces the earlier value a.
func extreme[T any](s Stream[T], kind string, better func(a, b T) bool) Stream[T] {
	p := s.p
	out, e, index := rowsStage[T](p, kind, "")
	p.report.dependsOnBatches(&out.n.step, perBatch)
	after(&out, s)
	wire, err := value.WireOf[T]()
	if err != nil {
		p.errorf("%s: %w", kind, err)
		return out
	}
	s.to(func(b *builder) push[T] {
		step, key := e.Name, partKeys(1)[0]
		o := outboxOf(b, e, index, 1)
		var best, cur T
		var has bool
		var held []byte
		b.begin = append(b.begin, func(*rec) {
			var zero T
			best, cur, has = zero, zero, false
		})
		return func(rc *rec, v T) {
			if has {
				replaces := false
				if !b.careful {
					replaces = better(best, v)
				} else if !rc.guard(step, func() { replaces = better(best, v) }) {
					return
				}
				if !replaces {
					return
				}
			} else if !rc.try(b, step, func() error { better(v, v); return nil }) {
				return // kept, it would have each later value blamed
			}
			cur = v
			var err error
			if held, err = wire.Append(held[:0], &cur); err != nil {
				rc.bad(step, err)
				return
			}
			best, has = v, true
			o.clear()
			slot, row := o.begin(rc, key, 0)
			o.end(slot, append(row, held...))
		}
	})
	e.Next = func() plan.StageTask {
		vals := &sideOf[T]{wire: wire}
		t := &rowsTask[T]{chains: chains[T]{n: out.n}, stage: e, sides: []side{vals}}
		t.take = func(t *rowsTask[T], _ []byte, rows []row) error {
			t.rc.key = nil
			best := 0
			for i := range rows {
				replaces := false
				t.rc.from, t.rc.wire = rows[i].from, rows[i].wire
				if t.rc.guard(e.Name, func() { replaces = better(vals.vals[best], vals.vals[i]) }) && replaces {
					best = i
				}
			}
			t.pass(vals.vals[best], &rows[best])
			return nil
		}
		return t
	}
	return out
}
