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
func readableStageOf[R any](o *operator, out Stream[identified[R]], row func(t *operatorTask, key, b []byte) error) {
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
		typ := reflect.TypeFor[R]()
		collect := func(add func(box any)) any {
			return push[identified[R]](func(_ *rec, r identified[R]) { add(&r.Row) })
		}
		return readableStream(o.name, o.e, rowCollector{typ, collect}, flatOf(typ, "value"), row)
	})
}

// rowCollector starts a chain that leaves its rows in TaskContext.Persist, as a slice.
type rowCollector struct {
	typ reflect.Type // of the rows
	// push returns the push of the chain, which passes each boxed row to add.
	push func(add func(box any)) any
}

func (c rowCollector) build(b *builder) any {
	rows := reflect.New(reflect.SliceOf(c.typ)).Elem()
	b.begin = append(b.begin, func(*rec) { rows.SetZero() })
	b.end = append(b.end, func(rc *rec) { rc.tc.Persist[0] = rows.Interface() })
	return c.push(func(box any) {
		last := rows.Len()
		rows.Grow(1)
		rows.SetLen(last + 1)
		rows.Index(last).Set(reflect.ValueOf(box).Elem())
	})
}

// readableStream returns the stream of an exchange's current results, which row decodes.
func readableStream(
	name string, e *plan.Exchange, collected rowCollector, flat flat, row func(t *operatorTask, key, b []byte) error,
) *plan.Stream {
	return &plan.Stream{
		Schema: streamSchema(e.OwnState().Schema, flat.columns), GoType: collected.typ, Unreadable: withoutColumns(name, flat.err),
		Parts: []plan.StreamPart{{Exchange: e, NewTask: func() plan.StageTask { return newOperatorTask(e, collected, row) }}},
		Rows: func(left any, emit func([]byte) error) error {
			for _, r := range reflect.ValueOf(left).Seq2() {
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
type flat struct {
	columns []state.Column
	err     error // set if the type cannot be converted
	// encode takes an addressable value.
	encode func(dst []byte, v reflect.Value) ([]byte, error)
}

// flattened is a generic struct of this package whose fields do not each become one column.
type flattened interface {
	// flatten returns the function that makes the conversion of such a type.
	flatten() func(reflect.Type) flat
}

func (*Ranked[T]) flatten() func(reflect.Type) flat    { return flatRanked }
func (*Framed[T, R]) flatten() func(reflect.Type) flat { return flatFramed }
func (*Result[K, R]) flatten() func(reflect.Type) flat { return flatResult }

// flatOf returns the conversion of a type. A struct gets one column for each field, as in a table. Any other type gets a
// single column, whose name is scalar.
func flatOf(t reflect.Type, scalar string) flat {
	isOwn := t.PkgPath() == reflect.TypeFor[flat]().PkgPath() // a user's struct can have the method by embedding
	if own, ok := reflect.TypeAssert[flattened](reflect.New(t)); ok && isOwn {
		return own.flatten()(t)
	}
	row, err := value.AnyRowOf(t)
	if err != nil { // the result of a join may have any type
		return flat{err: err}
	}
	columns := row.Columns()
	if len(columns) == 1 && columns[0].Name == "value" {
		columns[0].Name = scalar
	}
	row = row.For(value.Foreign)
	return flat{columns, nil, func(dst []byte, v reflect.Value) ([]byte, error) { return row.Append(dst, v.Addr().Interface()) }}
}

// flatField returns the conversion of a struct that has only the columns of one field.
func flatField(t reflect.Type, name, scalar string) flat {
	field, _ := t.FieldByName(name)
	inner := flatOf(field.Type, scalar)
	encode := func(dst []byte, v reflect.Value) ([]byte, error) {
		return inner.encode(dst, v.FieldByIndex(field.Index))
	}
	return flat{inner.columns, inner.err, encode}
}

// then returns the conversion with the columns of f, followed by those of next.
func (f flat) then(next flat) flat {
	encode := func(dst []byte, v reflect.Value) ([]byte, error) {
		dst, err := f.encode(dst, v)
		if err != nil {
			return dst, err
		}
		return next.encode(dst, v)
	}
	return flat{slices.Concat(f.columns, next.columns), cmp.Or(f.err, next.err), encode}
}

func flatRanked(t reflect.Type) flat {
	return flatField(t, "Rank", "rank").then(flatField(t, "Row", "value"))
}

func flatFramed(t reflect.Type) flat {
	return flatField(t, "Row", "row").then(flatField(t, "Value", "value"))
}

func flatResult(t reflect.Type) flat {
	window := flat{
		columns: []state.Column{{Name: "window_start", Type: "any"}, {Name: "window_end", Type: "any"}},
		encode: func(dst []byte, v reflect.Value) ([]byte, error) {
			return v.FieldByName("Window").Interface().(Span).appendBounds(dst), nil
		},
	}
	return flatField(t, "Key", "key").then(flatField(t, "Value", "value")).then(window)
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
