package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// ReadRows iterates over the current results of the named operator. snap is a snapshot of a store that p has written,
// such as one from [Handle.Snapshot].
//
// The operator is a [TopN], a [TopRanks], a [DedupRows], an [OverRows] or one of the joins of updating streams, and has no
// retention. T is the row type of the stream that it returns. The rows are computed from the operator's state as the loop
// takes them. An error ends the iteration.
//
//	for r, err := range engine.ReadRows[engine.Ranked[Bid]](ctx, p, snap, "best", "lamp") { ... }
//
// key holds values of the leading columns of the group's or the join's key, and selects their rows. Groups come in key
// order, and ranks ascend within each. The keys of a join come in no particular order.
//
// It also reads a [KeyedMap], by the name TABLE.MAP. T is then a [Result] with an entry's key and value, and key is that
// of the updater. Its entries come in ascending order.
//
// [ReadRanking] and [ReadMap] read the same rows from a [Handle] in one call.
func ReadRows[T any](ctx context.Context, p *Pipeline, snap *pebblestate.Snapshot, name string, key ...any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		t, err := p.resultTable(snap, name, reflect.TypeFor[T]())
		if err == nil {
			err = eachResult(ctx, t, key, func(rows []T) error {
				for _, row := range rows {
					if !yield(row, nil) {
						return errLoopEnded
					}
				}
				return nil
			})
		}
		if err != nil && !errors.Is(err, errLoopEnded) {
			yield(*new(T), err)
		}
	}
}

var errLoopEnded = errors.New("the loop has ended")

// resultTable returns the results of the named operator in a snapshot, as values of the type rows.
func (p *Pipeline) resultTable(snap *pebblestate.Snapshot, name string, rows reflect.Type) (*query.Table, error) {
	pl, err := p.Plan()
	if err != nil {
		return nil, err
	}
	t, err := query.NewReadGate(pl, query.ReadGateOptions{}).Table(snap, name)
	if err != nil {
		return nil, err
	}
	return asGoValues(t, rows)
}

// asGoValues returns a copy of t that computes values of the type rows, or an error if its operator has other results.
func asGoValues(t *query.Table, rows reflect.Type) (*query.Table, error) {
	name := t.Schema.Name
	switch {
	case t.Stream != nil && t.Stream.GoType == nil && t.Stream.Unreadable != nil:
		return nil, t.Stream.Unreadable
	case t.Stream == nil || t.Stream.GoType == nil:
		const text = "it is not a top-N, a join or an over window of the Go API, or a map with the name TABLE.MAP; " +
			"read a state with NewReader"
		return nil, readError(name, errors.New(text))
	case t.Stream.GoType != rows:
		return nil, readError(name, fmt.Errorf("its rows have the type %s, not %s", t.Stream.GoType, rows))
	}
	typed := *t
	typed.Stream = new(*t.Stream)
	typed.Stream.Unreadable = nil // Go values need no columns
	return &typed, nil
}

// eachResult passes the rows whose keys begin with the given columns to take, in pieces. t is from asGoValues.
func eachResult[T any](ctx context.Context, t *query.Table, key []any, take func([]T) error) error {
	prefix, err := encodePrefix(t.Schema.Key, key)
	if err != nil {
		return readError(t.Schema.Name, err)
	}
	span := query.Span{From: prefix, To: enc.PrefixEnd(prefix)}
	return t.Compute(ctx, span, nil, func(_ []byte, rows any) error { return take(rows.([]T)) })
}

// readableStageOf is stageOf for an operator whose results are updating. It also lets readers query the results by the
// operator's name. If o.obstacle is set, they get an error with that reason instead.
func readableStageOf[R any](o *operator, out Stream[identified[R]], row func(t *operatorTask[identified[R]], key, b []byte) error) {
	stageOf(o.e, out, row)
	if o.obstacle == "" {
		o.p.storesResults(o.e, plan.AllResults, o.e.Next)
	}
	o.p.readable = append(o.p.readable, func() *plan.Stream {
		if o.obstacle != "" {
			return &plan.Stream{Schema: state.Schema{Name: o.name, Kind: "rows"}, Unreadable: batch.NewError(
				batch.Permanent, batch.CodeConfiguration, "query",
				fmt.Errorf("the rows of %s cannot be computed from stored state, because %s", o.name, o.obstacle),
				"keep them with engine.AggregateRows or engine.TopN, and query that")}
		}
		return readableStream(o.name, o.e, flatOf[R]("value"), row)
	})
}

// readableStream returns the stream of an exchange's current results, which row decodes.
func readableStream[R any](
	name string, e *plan.Exchange, flat flat[R], row func(t *operatorTask[identified[R]], key, b []byte) error,
) *plan.Stream {
	collected := new(node[identified[R]])
	collected.outs = append(collected.outs, func(b *builder) push[identified[R]] {
		var rows []R
		b.begin = append(b.begin, func(*rec) { rows = nil })
		b.end = append(b.end, func(rc *rec) { rc.tc.Persist[0] = rows })
		return func(_ *rec, r identified[R]) { rows = append(rows, r.Row) }
	})
	return &plan.Stream{
		Schema: streamSchema(e.OwnState().Schema, flat.columns), GoType: reflect.TypeFor[R](), Unreadable: withoutColumns(name, flat.err),
		Parts: []plan.StreamPart{{Exchange: e, NewTask: func() plan.StageTask { return newOperatorTask(e, collected, row) }}},
		Rows: func(left any, emit func([]byte) error) error {
			for _, r := range left.([]R) {
				values, err := flat.encode(nil, r)
				if err != nil {
					return readError(name, err)
				}
				if err := emit(values); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// withoutColumns returns the error that a reader outside the program gets when an operator's rows cannot be converted
// to columns. It returns nil if cause is nil.
func withoutColumns(name string, cause error) error {
	if cause == nil {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", fmt.Errorf("the rows of %s have no columns: %w", name, cause),
		"read them with engine.ReadRows, or make them a struct of exported fields")
}

// readableStreams implements plan.Plan.Streams.
func (p *Pipeline) readableStreams() (all []*plan.Stream) {
	for _, build := range p.readable {
		all = append(all, build())
	}
	slices.SortFunc(all, func(a, b *plan.Stream) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	return all
}

// streamSchema describes the results of the operator with the given state. A column whose name is taken gets a prefix.
func streamSchema(own state.Schema, values []state.Column) state.Schema {
	s := state.Schema{Name: own.Name, Kind: "rows", Key: slices.Clone(own.Key), Values: values}
	if len(s.Key) == 1 && s.Key[0] == (state.Column{Name: allRowsKey, Type: "bool"}) {
		s.Key = nil
	}
	taken := map[string]bool{}
	reserve := func(columns []state.Column, prefix string) {
		for i := range columns {
			for taken[columns[i].Name] {
				columns[i].Name = prefix + columns[i].Name
			}
			taken[columns[i].Name] = true
		}
	}
	reserve(s.Values, "row_")
	reserve(s.Key, "by_")
	return s
}

// flat converts the values of a Go type to columns.
type flat[T any] struct {
	columns []state.Column
	err     error // set if the type cannot be converted
	encode  func(dst []byte, v T) ([]byte, error)
}

// flatOf returns the conversion of T. A struct gets one column for each field, as in a table. Any other type gets a
// single column, whose name is scalar.
func flatOf[T any](scalar string) flat[T] {
	if own, ok := any(new(T)).(interface{ flat() flat[T] }); ok {
		return own.flat()
	}
	row, err := value.RowOf[T]()
	if err != nil { // the result of a join may have any type
		return flat[T]{err: err}
	}
	columns := row.Columns()
	if len(columns) == 1 && columns[0].Name == "value" {
		columns[0].Name = scalar
	}
	return flat[T]{columns, nil, row.For(value.Foreign).Encode}
}

func (*Ranked[T]) flat() flat[Ranked[T]] {
	row := flatOf[T]("value")
	columns := append([]state.Column{{Name: "rank", Type: "int"}}, row.columns...)
	return flat[Ranked[T]]{columns, row.err, func(dst []byte, r Ranked[T]) ([]byte, error) {
		return row.encode(value.AppendBinary(dst, value.IntOf(int64(r.Rank))), r.Row)
	}}
}

func (*Framed[T, R]) flat() flat[Framed[T, R]] {
	row, measures := flatOf[T]("row"), flatOf[R]("value")
	return flat[Framed[T, R]]{slices.Concat(row.columns, measures.columns), cmp.Or(row.err, measures.err), func(dst []byte, f Framed[T, R]) (_ []byte, err error) {
		if dst, err = row.encode(dst, f.Row); err != nil {
			return dst, err
		}
		return measures.encode(dst, f.Value)
	}}
}

func (*Result[K, R]) flat() flat[Result[K, R]] {
	key, values := flatOf[K]("key"), flatOf[R]("value")
	window := []state.Column{{Name: "window_start", Type: "any"}, {Name: "window_end", Type: "any"}}
	columns := slices.Concat(key.columns, values.columns, window)
	return flat[Result[K, R]]{columns, cmp.Or(key.err, values.err), func(dst []byte, r Result[K, R]) (_ []byte, err error) {
		if dst, err = key.encode(dst, r.Key); err == nil {
			dst, err = values.encode(dst, r.Value)
		}
		return r.Window.appendBounds(dst), err
	}}
}

// appendBounds appends the two bounds of a window in the row encoding. They are null if there is no window.
func (w Span) appendBounds(dst []byte) []byte {
	start, end := value.NullValue(), value.NullValue()
	switch {
	case !w.End.IsZero():
		start, end = value.TimeOf(w.Start.UnixNano()), value.TimeOf(w.End.UnixNano())
	case w.Limit > 0:
		start, end = value.IntOf(w.First), value.IntOf(w.Limit)
	}
	return value.AppendBinary(value.AppendBinary(dst, start), end)
}
