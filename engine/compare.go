package engine

import (
	"cmp"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/probe"
)

// BatchMin emits the least value of each batch that has any. compare is as for slices.SortFunc. Of equal values it
// emits the first by source id, topic, partition and offset. All fields of T must be exported. If compare panics, the
// later value is a bad record; the first value is compared with itself.
func (s Stream[T]) BatchMin(compare func(a, b T) int) Stream[T] {
	s.flow, s.n = move(s.flow, s.n, extreme{kind: "batch_min", compare: compareBoxed(s.p, "batch_min", compare)})
	return s
}

// BatchMax is like [Stream.BatchMin] for the greatest value.
func (s Stream[T]) BatchMax(compare func(a, b T) int) Stream[T] {
	s.flow, s.n = move(s.flow, s.n, extreme{kind: "batch_max", compare: compareBoxed(s.p, "batch_max", compare), greatest: true})
	return s
}

// BatchMinBy emits the first value of each batch for which by is least. NaN is less than any number.
func BatchMinBy[N cmp.Ordered, T any](s Stream[T], by func(T) N) Stream[T] {
	s.p.watch(new("batch_min"), probe.Func1(&by))
	return s.BatchMin(func(a, b T) int { return cmp.Compare(by(a), by(b)) })
}

// BatchMaxBy emits the first value of each batch for which by is greatest.
func BatchMaxBy[N cmp.Ordered, T any](s Stream[T], by func(T) N) Stream[T] {
	s.p.watch(new("batch_max"), probe.Func1(&by))
	return s.BatchMax(func(a, b T) int { return cmp.Compare(by(a), by(b)) })
}

// extreme is a mover that emits one value per batch. Each task sends its best, and the next stage chooses among them.
type extreme struct {
	kind     string
	compare  func(a, b any) int
	greatest bool
}

// better reports whether b replaces the earlier value a.
func (x extreme) better(a, b any) bool {
	if x.greatest {
		return x.compare(b, a) > 0
	}
	return x.compare(b, a) < 0
}

func (x extreme) declare(m *mover) {
	p := m.in.p
	err := m.begin(x.kind)
	p.report.dependsOnBatches(&m.step.step, perBatch)
	if err != nil {
		p.errorf("%s: %w", x.kind, err)
		return
	}
	m.in.attachBoxed(func(b *builder) push[any] { return x.sendBest(b, m) })
	m.receive(x.choose)
}

// sendBest returns the function that keeps the best value of one task in its outbox.
func (x extreme) sendBest(b *builder, m *mover) push[any] {
	step, key := m.exchange.Name, partKeys(1)[0]
	o := outboxOf(b, m.exchange, m.index, 1)
	stored := reflect.New(m.typ)
	best := stored.Interface()
	var has bool
	var held []byte
	b.begin = append(b.begin, func(*rec) {
		stored.Elem().SetZero()
		has = false
	})
	return func(rc *rec, v any) {
		if has {
			replaces := false
			if !b.careful {
				replaces = x.better(best, v)
			} else if !rc.guard(step, func() { replaces = x.better(best, v) }) {
				return
			}
			if !replaces {
				return
			}
		} else if !rc.try(b, step, func() error { x.better(v, v); return nil }) {
			return // keeping a value that cannot be compared would make every later value a bad record
		}
		var err error
		if held, err = m.wire.Append(held[:0], v); err != nil {
			rc.bad(step, err)
			return
		}
		stored.Elem().Set(reflect.ValueOf(v).Elem())
		has = true
		o.clear()
		slot, row := o.begin(rc, key, 0)
		o.end(slot, append(row, held...))
	}
}

// choose is a rowChoice that picks the best value of all tasks.
func (x extreme) choose(t *rowsTask, vals []any, rows []row) []row {
	best := 0
	for i := range rows {
		replaces := false
		t.rc.from, t.rc.wire = rows[i].from, rows[i].wire
		if t.rc.guard(t.stage.Name, func() { replaces = x.better(vals[best], vals[i]) }) && replaces {
			best = i
		}
	}
	return rows[best : best+1]
}
