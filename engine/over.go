package engine

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/over"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/state"
)

// Frame selects the rows of a group over which [Over] and [OverRows] compute the measures of the current row. Set at
// most one of Rows and Range. The zero Frame is all rows up to the current one: ROWS UNBOUNDED PRECEDING in SQL.
type Frame struct {
	// Rows is the number of rows, including the current one. 10 is ROWS 9 PRECEDING.
	Rows int
	// Range selects the rows whose time is at most this much before the current one's. As in SQL, that includes later
	// rows with the same time.
	Range time.Duration
	// Retention bounds the state of [OverRows], whose order must then begin with an ascending time. A row can change
	// until the watermark is this much past that time. After that its result is final, and the row is deleted from the
	// state. Any later change to the row is late, including its expiry under a TTL upstream. 0 means no limit.
	Retention time.Duration
}

// Framed is a row with the measures of its frame. R is a struct with a field for each measure or, for one measure, a
// plain value. A measure that has no values is null, which needs a pointer.
type Framed[T, R any] struct {
	Row   T
	Value R
}

// Over emits each value with measures of the values of its group that precede it in event time, like an OVER window in
// SQL. Values with the same time keep the order of their arrival.
//
// A value waits in a state called name until the watermark has passed its time. It is then emitted once, with its event
// time. A value whose time is before the watermark is rejected as late. Only the last frame of each group is kept, and
// the cost of a value does not depend on the size of its frame. The type of the values must have only exported fields.
func Over[R any, K comparable, T any](
	g Grouped[K, T], name string, frame Frame, measures ...Measure[T],
) Stream[Framed[T, R]] {
	o := newOperator(name, inputOf(g.s))
	w, err := newOverWindow[R](o.p, "over "+name, frame, measures)
	switch {
	case g.windows != nil:
		err = errors.New("the stream is grouped by window; use GroupBy")
	case frame.Retention != 0:
		err = errors.New("the frame has a Retention, which only OverRows needs")
	case !g.s.timed:
		err = errors.New("the stream has no event time; call EventTime on each source, or use OverRows")
	}
	if err != nil {
		o.p.errorf("Over %s: %w", name, err)
	}
	if err != nil || g.codec == nil {
		return outputOf[Framed[T, R]](o)
	}
	step := w.text("event time")
	rows := o.rowsSchema(g.codec.Columns(), append(storedColumns[T]("row"), state.Column{Name: step}))
	o.p.timed[over.InstallTimed(o.e, rows, w.frame)] = o.sources
	o.p.report.appendOnly(name)
	o.p.report.dependsOnBatches(&name, lateByBatches)
	if frame.Range == 0 || slices.ContainsFunc(measures, Measure[T].isLag) {
		o.p.report.dependsOnBatches(&name, "among rows with the same time, "+arrivalOrder)
	}
	o.add(step + " per " + columnNames(g.codec.Columns()))
	o.defineStates()
	stored := o.stores(reflect.TypeFor[K]()).rows(reflect.TypeFor[T]())
	storeMeasures(stored, measures)
	stored.rewrittenBy(func(r reshaping) plan.RewriteRow {
		return over.RewriteTimed(len(rows.Key), afterValues(1+w.arguments, r.values(storedValue)))
	})
	*o.p.orderOf(o.e) = roworder.Step{Needs: roworder.KeyOrder, Emits: roworder.Framed}
	origins := overOrigins{step: o.p.orderOf(o.e), hasPairs: o.p.carriesPairs(g.s.trail)}
	key := keyEncoder(g.codec, keyOf(g))
	o.e.KeyColumns = g.codec.Columns()
	sendChanges(Inserts(onTime(g.s, o)), o, key, func(rc *rec, dst []byte, v T) ([]byte, error) {
		dst = origins.appendTo(dst, rc)
		return w.encode(value.AppendBinary(dst, value.TimeOf(rc.time)), v)
	})

	out := outputOf[Framed[T, R]](o)
	out.timed = true
	out.trail.lateRows.rejecter = "Over " + o.name
	stageOf(o.e, out, func(t *operatorTask, key, b []byte) error {
		f, err := over.ReadFramed(b)
		if err != nil {
			return err
		}
		at, _, errTime := value.ViewBinary(f.Row)
		r, errRow := w.decode(&f, 1)
		if err = cmp.Or(errTime, errRow); err != nil {
			return err
		}
		t.buf = origins.appendOrderKey(t.buf[:0], &t.rc, key, at.Nanos(), f.Origin)
		t.rc.order.inherited = t.buf
		emitTimed(&t.rowsTask, r, at.Nanos(), false)
		t.rc.order.inherited = nil
		return nil
	})
	return out
}

// onTime rejects the values whose event time the operator's watermark has passed, and forwards the others.
func onTime[T any](s Stream[T], o *operator) Stream[T] {
	out := derive[T](s)
	attach(s, func(b *builder) push[T] {
		next := consumersOf(out, b)
		var mark plan.Watermark
		b.begin = append(b.begin, func(rc *rec) { mark = rc.tc.Watermark(o.e.OwnState().TimeSources) })
		return func(rc *rec, v T) {
			if mark.Passed(rc.time) && rc.canBeLate() {
				rc.rejectLate(o.index, o.name, mark, mark.PassedCause(rc.time))
			} else {
				next(rc, v)
			}
		}
	})
	return out
}

// OverRows is [Over] for an updating stream, in any order. Results are emitted at once, and a row that is added or
// retracted corrects those whose frames contain it. Rows that tie are ordered by their values. A [Frame] with a Range
// needs an order that begins with an ascending time.
//
// The state called name holds all current rows, unless the frame has a Retention. The cost of a change is proportional to the size of a frame.
func OverRows[R any, K comparable, T any](
	g GroupedRows[K, T], name string, order Order[T], frame Frame, measures ...Measure[T],
) Updating[Framed[T, R]] {
	o := newOperator(name, inputOf(g.u.s))
	w, err := newOverWindow[R](o.p, "over "+name, frame, measures)
	err = cmp.Or(err, order.check())
	if err == nil && (frame.Range > 0 || frame.Retention > 0) && !order.beginsWithTime() {
		err = errors.New("a frame with a Range or a Retention needs an order that begins with Ascending of a time.Time")
	}
	if err != nil {
		o.p.errorf("OverRows %s: %w", name, err)
	}
	if err != nil || g.codec == nil {
		return updatingOf(outputOf[identified[Framed[T, R]]](o))
	}
	horizon := o.horizon(frame.Retention, o.sources)
	key, step := g.codec.Columns(), w.text(order.text())+retentionText(horizon)
	rows := append(storedColumns[T]("row"), state.Column{Name: step})
	o.retract(g.u.producers, slices.Concat(key, rows))
	o.p.report.updating(name, "the whole row")
	kept := over.InstallOrdered(o.e, o.rowsSchema(key, rows), w.frame, order.descending, horizon)
	if horizon.Retention > 0 {
		o.p.ageRows(kept, o.sources)
	}
	o.add(step + " per " + columnNames(key))
	o.defineStates()
	storeMeasures(o.stores(reflect.TypeFor[K]()).rows(reflect.TypeFor[T]()).sortedBy("", order.goTypes), measures)
	o.e.KeyColumns = g.codec.Columns()
	encodeOrder := order.encoderIn(o.p, "over "+name)
	sendChanges(g.u, o, keyEncoder(g.codec, g.key), func(_ *rec, dst []byte, row T) (_ []byte, err error) {
		if dst, err = encodeOrder(dst, row); err != nil {
			return dst, err
		}
		return w.encode(dst, row)
	})

	out, from := outputOf[identified[Framed[T, R]]](o), newProducer(o.e, o.index, slices.Concat(key, rows))
	readableStageOf(o, out, func(t *operatorTask, key, b []byte) error {
		f, err := over.ReadFramed(b)
		if err != nil {
			return err
		}
		t.identity = f.AppendIdentity(append(t.identity[:0], key...))
		if f.Final {
			from.final(&t.rc, t.identity, &t.buf)
			return nil
		}
		id := from.changed(&t.rc, t.identity, &t.buf)
		if f.Deleted {
			return nil
		}
		r, err := w.decode(&f, len(order.types))
		if err == nil {
			emitUntimed(&t.rowsTask, identified[Framed[T, R]]{id, r})
		}
		return err
	})
	return updatingOf(out, from)
}

// overWindow encodes the input rows of an OVER window and decodes its results. An encoded row consists of the sort
// values, which the caller writes, the arguments of the measures, and the row itself.
type overWindow[T, R any] struct {
	frame       over.Frame
	measures    []boundMeasure[T]
	arguments   int // of all measures
	wire        *value.Wire[T]
	decodeCells func(cells []byte, dst *R) error
}

func newOverWindow[R, T any](
	p *Pipeline, step string, f Frame, measures []Measure[T],
) (_ *overWindow[T, R], err error) {
	if f.Rows < 0 || f.Range < 0 || f.Rows > 0 && f.Range > 0 {
		return nil, fmt.Errorf("the frame is {Rows:%d Range:%s}; set at most one of these fields, to a positive value", f.Rows, f.Range)
	}
	if err := checkMeasures(measures); err != nil {
		return nil, err
	}
	functions, columns := describeMeasures(measures)
	w := &overWindow[T, R]{
		frame:    over.Frame{Functions: functions, Rows: int64(f.Rows), Range: int64(f.Range)},
		measures: bindMeasures(p, step, measures),
	}
	for _, fn := range functions {
		w.arguments += fn.Args
	}
	if w.wire, err = value.WireOf[T](); err == nil {
		w.decodeCells, err = decoderOf[R](columns, measureWriters(measures))
	}
	return w, err
}

func (w *overWindow[T, R]) text(order string) string {
	text := fmt.Appendf(nil, "over %d rows, %s by %s:", w.frame.Rows, time.Duration(w.frame.Range), order)
	for _, f := range w.frame.Functions {
		text = fmt.Appendf(text, " %s(%s %s)/%d", f.Name, f.Type, f.Param, f.Args)
	}
	return string(text)
}

func (w *overWindow[T, R]) encode(dst []byte, row T) (_ []byte, err error) {
	if dst, err = appendArguments(dst, w.measures, row); err != nil {
		return dst, err
	}
	return w.wire.Append(dst, &row)
}

func (w *overWindow[T, R]) decode(f *over.Framed, sortValues int) (r Framed[T, R], err error) {
	fields, err := skipValues(f.Row, sortValues+w.arguments)
	if err == nil {
		r.Row, err = decodeWire(w.wire, fields)
	}
	if err == nil {
		err = w.decodeCells(f.Cells, &r.Value)
	}
	return r, err
}
