package engine

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// StateQuery calls f with each value and the state's row for its key, or nil if there is none. It is Trident's
// stateQuery with MapGet. The row is shared and must not be modified. V is the aggregate's value (int64 for a count),
// or the struct of accumulators given to agg.Fields. For a state with windows, use [WindowQuery]. A key with a null finds
// no row: see [Stream.NullsEqual].
//
// The state includes the updates of the current batch, so the result depends on batch boundaries. Those are recorded,
// so a replay gives the same result. The values keep their order and event times. All fields of T must be exported.
func StateQuery[V, R, T any, K comparable](s Stream[T], st *State[K], key func(T) K, f func(v T, row *V) R) Stream[R] {
	if st.exchange != nil && st.exchange.Rows().Schema.Window != nil {
		s.p.errorf("StateQuery: state %s has windows; use WindowQuery", st.name)
		return derive[R](s)
	}
	s.p.report.warnings = append(s.p.report.warnings, fmt.Sprintf("a StateQuery reads %s, which keeps changing, and a value keeps "+
		"the row that it found; to follow the changes, use engine.LeftJoinRows with engine.FromState", st.name))
	s.p.watchKey(new("state query in "+st.name), probe.Func1(&key))
	return queryAggregate(s, st, f, func(dst []byte, v T) ([]byte, error) { return st.key.Encode(dst, key(v)) })
}

// WindowQuery is like [StateQuery] for a state with tumbling or sliding windows. The key includes the window's start.
func WindowQuery[V, R, T any, K comparable](s Stream[T], st *State[K], key func(T) Windowed[K], f func(v T, row *V) R) Stream[R] {
	if st.exchange != nil && st.keyed == nil && st.exchange.Rows().Schema.Window == nil {
		s.p.errorf("WindowQuery: state %s has no windows; use StateQuery", st.name)
		return derive[R](s)
	}
	s.p.watchKey(new("window query in "+st.name), probe.Func1(&key))
	return queryAggregate(s, st, f, func(dst []byte, v T) ([]byte, error) {
		k := key(v)
		start, err := value.Nanos(k.Start)
		if err != nil {
			return dst, err
		}
		dst = value.AppendKeyTime(dst, start)
		if w := st.exchange.Rows().Schema.Window; w.Slide != 0 {
			dst = value.AppendKeyTime(dst, w.End(start))
		}
		return st.key.Encode(dst, k.Key)
	})
}

func queryAggregate[V, R, T any, K comparable](s Stream[T], st *State[K], f func(v T, row *V) R, key func(dst []byte, v T) ([]byte, error)) Stream[R] {
	if st.exchange == nil {
		return derive[R](s) // Aggregate has recorded the error
	}
	if st.keyed != nil {
		s.p.errorf("query of state %s: the bounds of its windows (%s) depend on the data, so no key identifies one; use Updates or Closed", st.name, st.keyed)
		return derive[R](s)
	}
	cols := st.exchange.Rows().Schema.Values
	written := st.p.writersOf(&st.exchange.Rows().Schema)
	if _, err := decoderOf[V](cols, written); err != nil {
		s.p.errorf("query of state %s: %w", st.name, err)
		return derive[R](s)
	}
	st.readAs(reflect.TypeFor[V]())
	if st.p == s.p {
		st.exchange.Rows().NeedWholeRows()
	}
	keyColumns := st.exchange.Rows().Schema.Key
	return queryRows[K](s, "state_query", plantext.GoStateQuery, st.p, st.name, keyColumns, key, f, func() func([]byte, *V) error {
		dec, err := decoderOf[V](cols, written)
		if err != nil {
			panic(err) // the same call succeeded above
		}
		return dec
	})
}

// RowsOf returns the named state of a [PartitionPersist], which must already be declared, as a table for [Lookup].
func RowsOf[K comparable, V any](p *Pipeline, name string) Table[K, V] {
	t := Table[K, V]{&tableDef{p: p, name: name}}
	at := slices.IndexFunc(p.persists, func(q *plan.Persist) bool { return q.Name == name })
	if at < 0 {
		p.errorf("RowsOf: no PartitionPersist has declared a state %q", name)
		return t
	}
	q := p.persists[at]
	keys, err := value.KeyOf[K]()
	if err != nil {
		p.errorf("RowsOf %s: key: %w", name, err)
		return t
	}
	rows, err := value.RowOf[V]()
	if err != nil {
		p.errorf("RowsOf %s: value: %w", name, err)
		return t
	}
	for _, c := range []struct {
		what      string
		have, ask []state.Column
	}{{"keys", q.Schema.Key, keys.Columns()}, {"values", q.Schema.Values, rows.Columns()}} {
		if !slices.EqualFunc(c.have, c.ask, func(a, b state.Column) bool { return a.Type == b.Type }) {
			p.errorf("RowsOf %s: it has %s %s, not %s", name, c.what, typedColumns(c.have), typedColumns(c.ask))
			return t
		}
	}
	if err := checkReader(p.storedIn(name).planned(), &q.Schema, reflect.TypeFor[K](), reflect.TypeFor[V]()); err != nil {
		p.errorf("RowsOf %s: %w", name, err)
		return t
	}
	if _, placed := p.placed[q]; !placed {
		p.placed[q] = len(p.exchanges)
	}
	t.moving = &plan.State{Schema: q.Schema}
	return t
}

func typedColumns(cols []state.Column) string {
	texts := make([]string, len(cols))
	for i, c := range cols {
		texts[i] = c.Name + " " + c.Type
	}
	return fmt.Sprint(texts)
}

// lookupInState is Lookup in a table that changes while the pipeline runs.
func lookupInState[T any, K comparable, V, R any](s Stream[T], t Table[K, V], key func(T) K, f func(v T, row *V) R) Stream[R] {
	keys, err := value.KeyOf[K]()
	if err != nil {
		return derive[R](s) // the table's declaration has recorded the error
	}
	rows, err := readerOf[V](t.tableDef)
	if err != nil {
		return derive[R](s)
	}
	s.p.watchKey(new("lookup in "+t.name), probe.Func1(&key))
	encodeKey := func(dst []byte, v T) ([]byte, error) { return keys.Encode(dst, key(v)) }
	return queryRows[K](s, "lookup", plantext.GoLookup, t.p, t.name, t.moving.Schema.Key, encodeKey, f,
		func() func([]byte, *V) error { return rows.DecodeInto })
}

// queryRows declares a lookup in the named state, which calls f with each value and the row of its key.
func queryRows[K comparable, T, V, R any](
	s Stream[T], kind string, verb plantext.Verb, owner *Pipeline, name string, keyColumns []state.Column,
	key func(dst []byte, v T) ([]byte, error), f func(v T, row *V) R, decoder func() func([]byte, *V) error,
) Stream[R] {
	p := s.p
	out, e, index := rowsStage[R](p, kind, " in "+name)
	p.report.dependsOnBatches(&out.n.step, "finds the row of "+name+" as the current batch leaves it")
	e.Kind = &plan.Lookup{State: name}
	e.KeyColumns = keyColumns
	out.n.nullKeys = separateNulls[K](e, plan.HasNull)
	after(out.flow, s.flow)
	p.watchLookup(&out.n.step, probe.Func2(&f))
	step := plantext.Lookup{Verb: verb, State: name}.String()
	out.trail.step, out.trail.state = &step, name
	wire, err := value.WireOf[T]()
	switch {
	case err != nil:
		p.errorf("%s in %s: %w", kind, name, err)
		return out
	case !p.sees(owner):
		p.errorf("%s in %s: the state belongs to another pipeline, %s", kind, name, owner.name)
		return out
	}
	p.reads = append(p.reads, name)
	p.loading.lookups = append(p.loading.lookups, currentLookup{state: name, readers: s.sources})
	sendToLookup(s, e, index, wire, key)
	e.Next = func() plan.StageTask {
		carried := &carriedSide[T]{wire: wire}
		known := &knownRows[V]{stage: e, state: name, decode: decoder()}
		t := &rowsTask{chains: chains{n: out.n}, stage: e, sides: []side{carried}, begin: known.forget}
		t.take = func(t *rowsTask, key []byte, rows []row) error {
			found, err := known.find(t.rc.tc, key)
			if err != nil {
				return err
			}
			r := &rows[0] // a lookup takes each row as a separate group
			t.rc.from, t.rc.wire = r.from, r.wire
			var result R
			if t.rc.guard(e.Name, func() { result = f(carried.value, found) }) {
				passOn(t, result, r)
			}
			t.rc.from, t.rc.wire = nil, nil
			return nil
		}
		return lookupTask[V]{t, known}
	}
	return out
}

// sees reports whether streams of p may read the states of q.
func (p *Pipeline) sees(q *Pipeline) bool { return p == q || p.outer != nil && p.outer == q }

// At returns the key of a window's row, for [WindowQuery].
func At[K comparable](start time.Time, key K) Windowed[K] { return Windowed[K]{Start: start, Key: key} }
