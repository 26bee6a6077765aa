package spec

import (
	"cmp"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/internal/vec"
	"github.com/tridentd/tridentd/sink"
)

// outlet collects what one task has for one sink. Several ways through the streams may lead there: the rows of a block are brought into the
// order of their records, those of one record into that of the ways, so that it doesn't show how records are cut into blocks.
type outlet struct {
	t     *task
	index int
	buf   *sink.Buffer
	rows  []outletRow
	arena []byte // of the block
}

type outletRow struct {
	record int32
	sink.Record
}

func (t *task) outlet(index int) *outlet {
	for _, o := range t.outlets {
		if o.index == index {
			return o
		}
	}
	o := &outlet{t: t, index: index}
	t.outlets = append(t.outlets, o)
	return o
}

func (o *outlet) begin(tc *plan.TaskContext) {
	if tc.Sinks[o.index] == nil { // else another task of the same stage writes there, too
		tc.Sinks[o.index] = &sink.Buffer{}
	}
	o.buf = tc.Sinks[o.index]
}

func (o *outlet) endBlock() {
	slices.SortStableFunc(o.rows, func(a, b outletRow) int { return cmp.Compare(a.record, b.record) })
	for i := range o.rows {
		o.buf.Add(o.rows[i].Record)
	}
	clear(o.rows)
	o.rows, o.arena = o.rows[:0], o.arena[:0]
}

// sinkRun writes the rows that reach a sink on one way, in one task.
type sinkRun struct {
	t        *task
	f        *frameRun
	end      *sinkEnd
	out      *outlet
	names    [][]byte
	cols     []*vec.Column
	form     rowWriter     // nil: JSON
	key      *expr.Program // nil: none
	keys     vec.Column
	gone     *expr.Program // nil: no row removes another one
	goes     []int32       // the rows that do, in order
	all      []int         // names
	times    *vec.Column   // event times of the records; nil if they have none
	by       *vec.Column   // times that name folders; nil if there are none
	fits     func(row []byte) error
	folderOf func(time.Time) string
	hour     time.Time // of named
	named    string    // the folder of the row before; empty: none
}

func (t *task) newSinkRun(e *sinkEnd) *sinkRun {
	r := &sinkRun{t: t, f: t.frame(e.frame), end: e, out: t.outlet(e.index)}
	for i, name := range e.names {
		r.names = append(r.names, append(value.AppendJSON(nil, value.StringOf(name)), ':'))
		r.cols = append(r.cols, r.f.rows.Cols[e.cols[i]])
		r.all = append(r.all, i)
	}
	if e.decl.encode.schema != nil {
		r.form = e.decl.encode.writer(e.types, r.cols)
	}
	if e.decl.key != nil {
		r.key = compiled(expr.Compile(e.decl.key.e, e.scope))
	}
	if e.decl.remove != nil {
		r.gone = compiled(expr.CompileFilter(e.decl.remove.e, e.scope))
	}
	if t.src.time >= 0 {
		r.times = t.root.rows.Cols[t.src.time]
	}
	if e.by >= 0 {
		r.by = r.f.rows.Cols[e.by]
	}
	r.fits = e.decl.newValidator()
	_, r.folderOf = e.decl.folders()
	return r
}

func (r *sinkRun) run(sel []int32) {
	if r.key != nil {
		r.key.Eval(r.t.evaluates(r.f, r.end.decl.label()), &r.f.rows, sel, &r.keys)
		sel = r.t.without(r.f, sel, r.end.decl.label())
	}
	if r.gone != nil {
		r.goes = r.gone.Filter(r.t.evaluates(r.f, r.end.decl.label()), &r.f.rows, sel, r.goes[:0])
		sel = r.t.without(r.f, sel, r.end.decl.label())
	}
	o, goes := r.out, r.goes
	for _, i := range sel {
		row := outletRow{record: r.f.records[i], Record: sink.Record{Offset: r.f.offsets[i], Timestamp: sink.NoTimestamp}}
		if r.times != nil {
			row.Timestamp = r.times.Int[row.record] / int64(time.Millisecond)
		}
		at := len(o.arena)
		if r.key != nil && !r.keys.IsNull(int(i)) {
			o.arena = appendKeyText(o.arena, r.keys.Value(int(i)))
			row.Key = o.arena[at:len(o.arena):len(o.arena)]
			at = len(o.arena)
		}
		if len(goes) > 0 && goes[0] == i {
			goes = goes[1:]
			r.object(i, r.end.key)
			row.Key = o.arena[at:len(o.arena):len(o.arena)]
			o.rows = append(o.rows, row)
			continue
		}
		if r.form == nil {
			r.object(i, r.all)
		} else if !r.write(i, row.record) {
			continue
		}
		row.Value = o.arena[at:len(o.arena):len(o.arena)]
		if r.fits != nil {
			if err := r.fits(row.Value); err != nil {
				r.t.reject(row.record, plan.RejectBad, r.end.decl.label(), err.Error())
				continue
			}
		}
		if r.by != nil {
			row.Topic = r.folder(int(i))
		}
		o.rows = append(o.rows, row)
	}
}

// folder is that of row i. Rows near each other mostly share theirs.
func (r *sinkRun) folder(i int) string {
	if r.by.IsNull(i) {
		return r.folderOf(time.Time{})
	}
	at := time.Unix(0, r.by.Int[i]).UTC()
	if hour := at.Truncate(time.Hour); !hour.Equal(r.hour) || r.named == "" {
		r.hour, r.named = hour, r.folderOf(at)
	}
	return r.named
}

// object appends row i as a JSON object of some of the names.
func (r *sinkRun) object(i int32, names []int) {
	o := r.out
	o.arena = append(o.arena, '{')
	for n, k := range names {
		if n > 0 {
			o.arena = append(o.arena, ',')
		}
		c := r.cols[k]
		o.arena = append(o.arena, r.names[k]...)
		if c.IsNull(int(i)) {
			o.arena = append(o.arena, "null"...)
			continue
		}
		o.arena = value.AppendJSON(o.arena, c.Value(int(i)))
	}
	o.arena = append(o.arena, '}')
}

// write appends row i in the form of the sink. ok is false where the row has none: its record is turned away.
func (r *sinkRun) write(i, record int32) (ok bool) {
	b, err := r.form.Write(r.out.arena, int(i))
	if err != nil {
		r.out.arena = b[:len(r.out.arena)]
		r.t.reject(record, plan.RejectBad, r.end.decl.label(), err.Error())
		return false
	}
	r.out.arena = b
	return true
}

// appendKeyText appends a key as text: strings and bytes as they are.
func appendKeyText(dst []byte, v value.Value) []byte {
	if v.Kind() == value.Bytes {
		return append(dst, v.Bytes()...)
	}
	return value.AppendText(dst, v)
}
