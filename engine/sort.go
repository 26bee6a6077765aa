package engine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// BatchSort sorts the values of each batch in one task. compare is as for slices.SortFunc. Equal values stay ordered by
// source id, topic, partition and offset, and all keep their event times. All fields of T must be exported.
//
// If compare panics when a value is compared with itself, that value is a bad record. If it panics only for two
// different values, none of the batch's values are emitted, and together they count as one bad row.
func (s Stream[T]) BatchSort(compare func(a, b T) int) Stream[T] {
	s.flow, s.n = move(s.flow, s.n, batchSort{compareBoxed(s.p, "batch_sort", compare)})
	return s
}

// compareBoxed adapts a comparison to boxed values.
//
//go:noinline
func compareBoxed[T any](p *Pipeline, step string, compare func(a, b T) int) func(a, b any) int {
	p.watch(&step, probe.Func2(&compare))
	return func(a, b any) int { return compare(*a.(*T), *b.(*T)) }
}

type batchSort struct{ compare func(a, b any) int }

func (s batchSort) declare(m *mover) { arrange(m, "batch_sort", 0, s.sort) }

func (s batchSort) sort(t *rowsTask, vals []any, rows []row) []row {
	sorted := make([]row, 0, len(rows))
	for _, r := range rows {
		t.rc.from, t.rc.wire = r.from, r.wire
		if t.rc.guard(t.stage.Name, func() { s.compare(vals[r.at], vals[r.at]) }) {
			sorted = append(sorted, r)
		}
	}
	t.rc.from, t.rc.wire = nil, nil
	if !t.rc.guard(t.stage.Name, func() {
		slices.SortStableFunc(sorted, func(a, b row) int { return s.compare(vals[a.at], vals[b.at]) })
	}) {
		return nil
	}
	return sorted
}

// BatchSortBy sorts the values of each batch by a key, stably and in ascending order. NaN is less than any number.
func BatchSortBy[N cmp.Ordered, T any](s Stream[T], by func(T) N) Stream[T] {
	s.p.watch(new("batch_sort"), probe.Func1(&by))
	return s.BatchSort(func(a, b T) int { return cmp.Compare(by(a), by(b)) })
}

// BatchLimit emits the first n values of each batch and drops the rest. After a BatchSort these are the n least, and
// otherwise the first by source id, topic, partition and offset. All fields of T must be exported.
func (s Stream[T]) BatchLimit(n int) Stream[T] {
	s.flow, s.n = limitBatch(s.flow, s.n, n)
	return s
}

func limitBatch(in *flow, at *node, n int) (*flow, *node) {
	if n < 1 {
		in.p.errorf("batch_limit of %d: the limit must be at least 1", n)
		return in, at
	}
	return move(in, at, batchLimit{n})
}

type batchLimit struct{ n int }

func (l batchLimit) declare(m *mover) {
	arrange(m, fmt.Sprintf("batch_limit of %d", l.n), l.n, func(t *rowsTask, _ []any, rows []row) []row {
		return first(t, rows, l.n)
	})
	m.in.p.orderOf(m.exchange).Emits = roworder.Forwarded
}

// BatchLimitBy emits the first n values of each group in each batch and drops the rest. Groups are emitted by shard and
// then in key order.
func BatchLimitBy[K comparable, T any](g Grouped[K, T], n int) Stream[T] {
	p := g.s.p
	out, e, index := rowsStage[T](p, fmt.Sprintf("batch_limit of %d", n), " by key")
	p.report.dependsOnBatches(&out.n.step, perBatch)
	after(out.flow, g.s.flow)
	wire, err := value.WireOf[T]()
	switch {
	case n < 1:
		p.errorf("batch_limit of %d: the limit must be at least 1", n)
		return out
	case g.windows != nil:
		p.errorf("batch_limit of %d: it counts within a batch, so its stream cannot be windowed", n)
		return out
	case g.codec == nil:
		return out // GroupBy has recorded the error
	case err != nil:
		p.errorf("batch_limit of %d: %w", n, err)
		return out
	}
	p.orderOf(e).Emits = roworder.Shuffled
	e.KeyColumns = g.codec.Columns()
	keys := groupOf(g)
	keys.in.sendRows(e, index, 0, 0, wire.Any(), func(b *builder) placer { return limited(b, n, keys.byKey(b)) })
	e.Next = func() plan.StageTask {
		vals := &sideOf[T]{wire: wire}
		t := &rowsTask{chains: chains{n: out.n}, stage: e, sides: []side{vals}}
		t.take = func(t *rowsTask, _ []byte, rows []row) error {
			return passAll(t, vals.vals, first(t, rows, n))
		}
		return t
	}
	return out
}

// arrange sends all values of a batch to one task, which emits what order returns. If limit is not 0, each upstream
// task sends at most that many.
func arrange(m *mover, kind string, limit int, order rowChoice) {
	p := m.in.p
	err := m.begin(kind)
	p.onOneSlot(m.exchange)
	p.report.dependsOnBatches(&m.step.step, perBatch)
	if err != nil {
		p.errorf("%s: %w", kind, err)
		return
	}
	m.send(1, func(b *builder) placer {
		all := broadcast(b, m.step, partKeys(1))
		if limit == 0 {
			return all
		}
		return limited(b, limit, all)
	})
	m.receive(order)
}

// limited wraps place so that a task sends at most n values for each key. The next stage would drop any further ones. A
// value that cannot be sent does not count towards n.
func limited(b *builder, n int, place placer) placer {
	l := &plan.Limiter{Rows: int64(n)}
	b.begin = append(b.begin, func(*rec) { l.Reset() })
	var of *rec
	var put func(key []byte) bool
	limit := func(key []byte) bool {
		if l.Full(key) {
			of.tc.Filtered++
			return true
		}
		if !put(key) {
			return false
		}
		l.Note(key)
		return true
	}
	return func(rc *rec, v any, send func(key []byte) bool) {
		of, put = rc, send
		place(rc, v, limit)
	}
}

// first returns the first n rows, and counts the others as dropped.
func first(t *rowsTask, rows []row, n int) []row {
	if len(rows) > n {
		t.rc.tc.Filtered += int64(len(rows) - n)
		rows = rows[:n]
	}
	return rows
}

// passAll forwards rows unchanged.
func passAll[T any](t *rowsTask, vals []T, rows []row) error {
	for i := range rows {
		passOn(t, vals[rows[i].at], &rows[i])
		if t.rc.err != nil {
			break
		}
	}
	return nil
}
