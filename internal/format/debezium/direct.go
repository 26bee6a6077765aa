package debezium

import (
	"bytes"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Target is a row of columns, one for each wanted column. None of its values is null yet.
type Target struct {
	Columns []*vec.Column
	Row     int
	// Set stores a value that may need a conversion to the type of the column with the given index.
	Set func(column, row int, v value.Value) error
}

// direct finds all parts of a JSON event in one pass.
type direct struct {
	*JSON
	whole, before, after, origin *jsonscan.Scanner
}

// The fields of direct.whole. The last three send an event to the general path.
const (
	atOp = iota
	atBefore
	atAfter
	atSource
	atUpdate
	atSchema
	atPayload
)

func newDirect(j *JSON) *direct {
	d := &direct{
		JSON: j, before: jsonscan.NewExactFirst(Names(j.columns)), after: jsonscan.NewExactFirst(Names(j.columns)),
		origin: jsonscan.New(SourceFields[:]),
		whole:  jsonscan.New([]string{"op", "before", "after", "source", "updateDescription", "schema", "payload"}),
	}
	d.whole.Nest(atBefore, d.before)
	d.whole.Nest(atAfter, d.after)
	d.whole.Nest(atSource, d.origin)
	return d
}

// DecodeInto is a faster Decode for the inserts, updates and deletes of a table in JSON. It stores a new row in the target
// and leaves e.Row nil. An update without an old row has no e.Before either.
//
// It returns false for any other record, for the first with a new schema, and for one that Decode rejects. The caller then
// calls Decode, and overwrites the target.
func (d *Decoder) DecodeInto(r *batch.Record, e *Event, to Target) bool {
	j := d.direct
	if j == nil {
		return false
	}
	doc, types := j.payload(r.Value)
	found, err := j.whole.Locate(doc)
	if err != nil || found[atUpdate].Kind|found[atSchema].Kind|found[atPayload].Kind != jsonscan.Missing {
		return false
	}
	*e = Event{Op: rowOperation(doc, &found[atOp])}
	hasBefore, hasAfter := found[atBefore].Kind == jsonscan.Object, found[atAfter].Kind == jsonscan.Object
	if e.Op == 0 || hasAfter != e.Op.Sets() || found[atBefore].Kind == jsonscan.String || found[atAfter].Kind == jsonscan.String {
		return false
	}
	p := &d.parts
	p.Types = types
	p.Before = nil
	p.OldJSON = nil
	if hasBefore {
		p.OldJSON = found[atBefore].Field(doc).Raw
	}
	if hasBefore || !hasAfter {
		p.Before = d.mem.Values(len(d.columns))
	}
	if hasBefore && !j.readBefore(doc, p) || !j.readOrigin(doc, found[atSource].Kind == jsonscan.Object, &p.Source) {
		return false
	}
	d.locate(r, e)
	switch {
	case e.Op == OpDelete:
		return p.Source.text(srcConnector) != "mongodb" && d.deletedRow(r, e) == nil
	case !d.readAfter(doc, e, to):
		return false
	}
	d.reportColumns(r, e)
	if e.Op == OpUpdate {
		d.update(r, e)
	}
	return true
}

// payload returns the payload and the column types of a document whose envelope has the last event's schema. It returns
// any other document whole. The caller must check that the result is one object.
func (j *direct) payload(doc []byte) ([]byte, []Type) {
	doc, _ = schemaid.Trim(doc)
	if known := &j.ofEvent; known.prefix != nil && bytes.HasPrefix(doc, known.prefix) && bytes.HasSuffix(doc, []byte("}}")) {
		return doc[len(known.prefix) : len(doc)-1], known.types
	}
	return doc, nil
}

// rowOperation returns 0 unless op is that of a change to one row.
func rowOperation(doc []byte, op *jsonscan.Span) Op {
	if op.Kind != jsonscan.String || op.End != op.Start+1 {
		return 0
	}
	switch doc[op.Start] {
	case 'r':
		return OpSnapshot
	case 'c':
		return OpInsert
	case 'u':
		return OpUpdate
	case 'd':
		return OpDelete
	}
	return 0
}

func (j *direct) readBefore(doc []byte, p *Parts) bool {
	found := j.before.Found()
	for i := range found {
		if found[i].Kind == jsonscan.Missing {
			continue
		}
		f := found[i].Field(doc)
		var err error
		if p.Before[i], err = j.column(&f, p.Types, i); err != nil {
			return false
		}
	}
	return true
}

func (j *direct) readOrigin(doc []byte, present bool, into *Source) bool {
	*into = (Source{})
	if !present {
		return true
	}
	found := j.origin.Found()
	for i := range found {
		switch f := &found[i]; {
		case f.Kind == jsonscan.Number:
			if n, ok := intAt(doc, f); ok {
				into[i] = value.IntOf(n)
			}
		case f.Kind != jsonscan.String:
		case !f.Escaped:
			into[i] = value.StringOf(vec.Text(doc[f.Start:f.End]))
		default:
			field := f.Field(doc)
			var err error
			if into[i], err = j.values.Field(&field, j.mem); err != nil {
				return false
			}
		}
	}
	return true
}

// readAfter stores the new row. It handles the most common values itself.
func (d *Decoder) readAfter(doc []byte, e *Event, to Target) bool {
	found := d.direct.after.Found()
	types := d.types()
	i := to.Row
	d.parts.Omitted = d.direct.omitted[:0]
	for k, c := range to.Columns {
		f, t := &found[k], &types[k]
		switch kind := c.Type.Kind; {
		case f.Kind == jsonscan.Missing:
			d.parts.Omitted = append(d.parts.Omitted, k)
			d.direct.omitted = d.parts.Omitted
			fallthrough
		case f.Kind == jsonscan.Null:
			c.SetNull(i)
			continue
		case kind == vec.Int && f.Kind == jsonscan.Number:
			if n, ok := intAt(doc, f); ok {
				c.Int[i] = n
				continue
			}
		case kind == vec.String && f.Kind == jsonscan.String && !f.Escaped && t.form == asIs && d.columns[k].Holds != Opaque:
			c.Str[i] = doc[f.Start:f.End:f.End]
			if e.Op == OpSnapshot || !d.placeholder.isSpelled(vec.Text(c.Str[i])) {
				continue
			}
		case kind == vec.Decimal && (f.Kind == jsonscan.Float || f.Kind == jsonscan.Number):
			var err error
			if c.Dec[i], err = decimal.ParseBytes(doc[f.Start:f.End]); err == nil {
				continue
			}
		case kind == vec.Time && f.Kind == jsonscan.Number && t.form == asEpoch && d.columns[k].Local == nil:
			if n, ok := intAt(doc, f); ok {
				if at, err := instantAt(n, t.unit); err == nil {
					c.SetInstant(i, at)
					continue
				}
			}
		}
		if !d.readColumn(found[k].Field(doc), k, e, to) {
			return false
		}
	}
	return true
}

// readColumn stores any value of column k in the new row.
func (d *Decoder) readColumn(f jsonscan.Field, k int, e *Event, to Target) bool {
	v, err := d.direct.column(&f, d.parts.Types, k)
	switch {
	case err != nil:
	case e.Op != OpSnapshot && d.placeholder.matches(v):
		v = value.NullValue()
		e.Unchanged = append(e.Unchanged, k)
	default:
		v, err = d.convert(k, v)
	}
	return err == nil && to.Set(k, to.Row, v) == nil
}

func intAt(doc []byte, f *jsonscan.Span) (int64, bool) {
	if n, ok := f.SmallInt(doc); ok {
		return n, true
	}
	return jsonscan.ParseInt(doc[f.Start:f.End])
}
