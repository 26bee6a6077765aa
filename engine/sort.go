package engine

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// BatchSort sorts the values of each batch in one task. compare is as for slices.SortFunc. Equal values stay ordered by
// source id, topic, partition and offset, and all keep their event times. All fields of T must be exported.
//
// If compare panics when a value is compared with itself, that value is a bad record. If it panics only for two
// different values, none of the batch's values are emitted, and together they count as one bad row.
func (s Stream[T]) BatchSort(compare func(a, b T) int) Stream[T] {
	return arrange(s, "batch_sort", 0, func(t *rowsTask[T], vals []T, rows []row) []row {
		sorted := make([]row, 0, len(rows))
		for _, r := range rows {
			t.rc.from, t.rc.wire = r.from, r.wire
			if t.rc.guard(t.stage.Name, func() { compare(vals[r.at], vals[r.at]) }) {
				sorted = append(sorted, r)
			}
		}
		t.rc.from, t.rc.wire = nil, nil
		if !t.rc.guard(t.stage.Name, func() {
			slices.SortStableFunc(sorted, func(a, b row) int { return compare(vals[a.at], vals[b.at]) })
		}) {
			return nil
		}
		return sorted
	})
}

// BatchSortBy sorts the values of each batch by a key, stably and in ascending order. NaN is less than any number.
func BatchSortBy[N cmp.Ordered, T any](s Stream[T], by func(T) N) Stream[T] {
	return s.BatchSort(func(a, b T) int { return cmp.Compare(by(a), by(b)) })
}

// BatchLimit emits the first n values of each batch and drops the rest. After a BatchSort these are the n least, and
// otherwise the first by source id, topic, partition and offset. All fields of T must be exported.
func (s Stream[T]) BatchLimit(n int) Stream[T] {
	kind := fmt.Sprintf("batch_limit of %d", n)
	if n < 1 {
		s.p.errorf("%s: the limit must be at least 1", kind)
		return s
	}
	return arrange(s, kind, n, func(t *rowsTask[T], _ []T, rows []row) []row { return first(t, rows, n) })
}

// BatchLimitBy emits the first n values of each group in each batch and drops the rest. Groups are emitted by shard and
// then in key order.
func BatchLimitBy[K comparable, T any](g Grouped[K, T], n int) Stream[T] {
	p := g.s.p
	out, e, index := rowsStage[T](p, fmt.Sprintf("batch_limit of %d", n), " by key")
	p.report.dependsOnBatches(&out.n.step, perBatch)
	after(&out, g.s)
	wire, err := value.WireOf[T]()
	switch {
	case n < 1:
		p.errorf("batch_limit of %d: the limit must be at least 1", n)
		return out
	case g.windows != nil:
		p.errorf("batch_limit of %d: it counts within a batch, so its stream cannot be windowed", n)
		return out
	case g.codec == nil:
		return out // GroupBy has said why
	case err != nil:
		p.errorf("batch_limit of %d: %w", n, err)
		return out
	}
	sendRows(g.s, e, index, 0, 0, wire, func(b *builder) placer[T] {
		return limited(b, n, byKey(g)(b))
	})
	e.Next = func() plan.StageTask {
		vals := &sideOf[T]{wire: wire}
		t := &rowsTask[T]{chains: chains[T]{n: out.n}, stage: e, sides: []side{vals}}
		t.take = func(t *rowsTask[T], _ []byte, rows []row) error {
			return passAll(t, vals.vals, first(t, rows, n))
		}
		return t
	}
	return out
}

// arrange sends all values of a batch to one task, which emits what order returns. If limit is not 0, each upstream
// task sends at most that many.
func arrange[T any](s Stream[T], kind string, limit int, order func(t *rowsTask[T], vals []T, rows []row) []row) Stream[T] {
	p := s.p
	out, e, index := rowsStage[T](p, kind, "")
	p.onOneSlot(e)
	p.report.dependsOnBatches(&out.n.step, perBatch)
	after(&out, s)
	wire, err := value.WireOf[T]()
	if err != nil {
		p.errorf("%s: %w", kind, err)
		return out
	}
	sendRows(s, e, index, 0, 1, wire, func(b *builder) placer[T] {
		key := partKeys(1)[0]
		all := func(_ *rec, _ T, put func([]byte) bool) { put(key) }
		if limit == 0 {
			return all
		}
		return limited(b, limit, all)
	})
	e.Next = func() plan.StageTask {
		vals := &sideOf[T]{wire: wire}
		t := &rowsTask[T]{chains: chains[T]{n: out.n}, stage: e, sides: []side{vals}}
		t.take = func(t *rowsTask[T], _ []byte, rows []row) error {
			t.rc.key = nil // a rejected row is identified by its own location
			return passAll(t, vals.vals, order(t, vals.vals, rows))
		}
		return t
	}
	return out
}

// limited sends at most n values of each key from one task, as no more can pass the next stage. A value that cannot be
// sent does not count.
func limited[T any](b *builder, n int, place placer[T]) placer[T] {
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
	return func(rc *rec, v T, send func(key []byte) bool) {
		of, put = rc, send
		place(rc, v, limit)
	}
}

// first returns the first n rows, and counts the others as dropped.
func first[T any](t *rowsTask[T], rows []row, n int) []row {
	if len(rows) > n {
		t.rc.tc.Filtered += int64(len(rows) - n)
		rows = rows[:n]
	}
	return rows
}

// passAll forwards rows unchanged.
func passAll[T any](t *rowsTask[T], vals []T, rows []row) error {
	for i := range rows {
		t.pass(vals[rows[i].at], &rows[i])
		if t.rc.err != nil {
			break
		}
	}
	return nil
}
