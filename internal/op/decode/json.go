package decode

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// jsonDecoder decodes the needed fields of JSON documents.
type jsonDecoder struct {
	object   jsonObject
	value    jsonColumn // the column of the field "value"
	mem      jsonMemory
	isObject bool // the last record was a JSON object
}

// jsonColumn is the column of a field. The zero value stands for a field that is not needed.
type jsonColumn struct {
	col *vec.Column
	sql *sqlReader // nil unless the field has a SQL type
}

func (c *jsonColumn) set(i int, f *jsonscan.Field, mem *jsonMemory) (err error) {
	if c.sql != nil {
		err = c.sql.setJSON(c.col, i, f)
	} else {
		err = setJSON(c.col, i, f, mem)
	}
	if err != nil && f.Kind == jsonscan.String {
		if text, invalid := jsonscan.Unescape(nil, f.Raw); invalid == nil {
			return explainNull(err, string(text), c.sql)
		}
	}
	return err
}

// jsonObject decodes the members of one object, into columns or as nested objects.
type jsonObject struct {
	scan    *jsonscan.Scanner
	names   []string
	members []jsonMember // one for each of names
	flat    []flatMember
}

// jsonMember says what to do with one member of an object.
type jsonMember struct {
	jsonColumn             // the column of the member itself
	nested     *jsonObject // nil: nothing reads within the member
	times      timefmt.Recent
}

// flatMember is a member with dots in its name. {"a.b": 1} means the same as {"a": {"b": 1}}, and sinks write rows so.
type flatMember struct {
	at     int // its index in names
	within int // the member whose object may hold the field instead
	jsonColumn
}

func newJSONDecoder(fields []catalog.Target, mem *vec.Arena) *jsonDecoder {
	d := &jsonDecoder{mem: jsonMemory{Arena: mem}}
	for _, f := range fields {
		column := jsonColumn{f.Column, newSQLReader(f, mem)}
		d.object.want(strings.Split(f.Name, "."), column)
		if f.Name == "value" {
			d.value = column
		}
	}
	d.object.finish()
	return d
}

func (o *jsonObject) want(path []string, col jsonColumn) {
	i := slices.Index(o.names, path[0])
	if i < 0 {
		i = len(o.names)
		o.names = append(o.names, path[0])
		o.members = append(o.members, jsonMember{})
	}
	if len(path) == 1 {
		o.members[i].jsonColumn = col
		return
	}
	o.flat = append(o.flat, flatMember{at: len(o.names), within: i, jsonColumn: col})
	o.names = append(o.names, strings.Join(path, "."))
	o.members = append(o.members, jsonMember{})
	m := &o.members[i]
	if m.nested == nil {
		m.nested = new(jsonObject)
	}
	m.nested.want(path[1:], col)
}

func (o *jsonObject) finish() {
	o.scan = jsonscan.NewExactFirst(o.names)
	for _, m := range o.members {
		if m.nested != nil {
			m.nested.finish()
		}
	}
}

func (d *jsonDecoder) Header([]string) error { return nil }
func (d *jsonDecoder) Reset()                {}

func (d *jsonDecoder) Decode(r *batch.Record, i int) error {
	found, err := d.object.scan.Locate(r.Value)
	d.isObject = err == nil
	if err != nil {
		return d.other(r.Value, i, err)
	}
	return d.object.set(r.Value, found, i, &d.mem)
}

// Lacks implements lacker. A field within an object is lacking only if the whole object is.
func (d *jsonDecoder) Lacks(field string) bool {
	if !d.isObject {
		return field != "value"
	}
	missing := func(name string) bool {
		return d.object.scan.Found()[slices.Index(d.object.names, name)].Kind == jsonscan.Missing
	}
	outer, _, nested := strings.Cut(field, ".")
	return missing(field) && (!nested || missing(outer))
}

// Omits implements omitter.
func (d *jsonDecoder) Omits(field string) bool {
	if !d.isObject {
		return field != "value"
	}
	return d.object.omits(field)
}

// omits reports whether the object that was scanned last lacks a path. The members of a null are null too.
func (o *jsonObject) omits(path string) bool {
	found := o.scan.Found()
	if found[slices.Index(o.names, path)].Kind != jsonscan.Missing {
		return false
	}
	outer, inner, nested := strings.Cut(path, ".")
	if !nested {
		return true
	}
	k := slices.Index(o.names, outer)
	return found[k].Kind == jsonscan.Missing || found[k].Kind == jsonscan.Object && o.members[k].nested.omits(inner)
}

// set fills row i from the members that were found in doc. It handles the most common values itself.
func (o *jsonObject) set(doc []byte, found []jsonscan.Span, i int, mem *jsonMemory) error {
	members := o.members[:len(found)]
	for k := range found {
		f, m := &found[k], &members[k]
		if c := m.col; c != nil && m.nested == nil && !f.Escaped {
			switch kind := c.Type.Kind; {
			case kind == vec.String && f.Kind == jsonscan.String:
				c.Str[i] = doc[f.Start:f.End:f.End]
				continue
			case kind == vec.Int && f.Kind == jsonscan.Number:
				if n, ok := f.SmallInt(doc); ok {
					c.Int[i] = n
					continue
				}
			case kind == vec.Time && f.Kind == jsonscan.String && c.TimeFormat.ReadsUTCAsIs():
				if nanos, ok := m.times.Parse(doc[f.Start:f.End]); ok {
					c.SetInstant(i, value.Instant{Nanos: nanos})
					continue
				}
			}
		}
		if err := o.setMember(doc, found, k, i, mem); err != nil {
			return fmt.Errorf("field %s: %w", o.names[k], err)
		}
	}
	if len(o.flat) == 0 {
		return nil
	}
	return o.setFlat(doc, found, i, mem)
}

// setMember fills row i from member k and the members within it.
func (o *jsonObject) setMember(doc []byte, found []jsonscan.Span, k, i int, mem *jsonMemory) error {
	f, m := found[k].Field(doc), &o.members[k]
	if m.col != nil {
		if err := m.set(i, &f, mem); err != nil {
			return err
		}
	}
	switch {
	case m.nested == nil:
	case f.Kind == jsonscan.Object:
		within, err := m.nested.scan.Locate(f.Raw)
		if err != nil {
			return err
		}
		return m.nested.set(f.Raw, within, i, mem)
	case f.Kind == jsonscan.Missing, f.Kind == jsonscan.Null, o.hasFlat(found, k):
		m.nested.setNull(i)
	default:
		return due(&f, "an object")
	}
	return nil
}

// hasFlat reports whether the document has a flat member within member k, which then need not be an object.
func (o *jsonObject) hasFlat(found []jsonscan.Span, k int) bool {
	return slices.ContainsFunc(o.flat, func(m flatMember) bool { return m.within == k && found[m.at].Kind != jsonscan.Missing })
}

// setFlat decodes the flat members.
func (o *jsonObject) setFlat(doc []byte, found []jsonscan.Span, i int, mem *jsonMemory) error {
	for _, m := range o.flat {
		f := found[m.at].Field(doc)
		if f.Kind == jsonscan.Missing || f.Kind == jsonscan.Null {
			continue
		}
		if !m.col.IsNull(i) {
			return fmt.Errorf("field %s occurs twice: under its whole name, and in the object %s", o.names[m.at], o.names[m.within])
		}
		m.col.Null[i] = false
		if err := m.set(i, &f, mem); err != nil {
			return fmt.Errorf("field %s: %w", o.names[m.at], err)
		}
	}
	return nil
}

func (o *jsonObject) setNull(i int) {
	for _, m := range o.members {
		if m.col != nil {
			m.col.SetNull(i)
		}
		if m.nested != nil {
			m.nested.setNull(i)
		}
	}
}

// other handles a value that the scanner refused. A valid document that is not an object becomes the field "value".
func (d *jsonDecoder) other(doc []byte, i int, refused error) error {
	null := doc == nil
	if !null {
		if !utf8.Valid(doc) {
			return phrase.WithRemedy(refused, remedy.NameEncoding)
		}
		if !json.Valid(doc) || firstByte(doc) == '{' {
			return refused
		}
		null = firstByte(doc) == 'n'
	}
	switch {
	case d.value.col != nil:
	case null:
		return ErrNull
	default:
		return errors.New("the document is no object; the field `value` stands for what it is")
	}
	d.object.setNull(i)
	if null {
		return nil
	}
	element, err := jsonscan.Value(doc)
	if err != nil {
		return err
	}
	if c := d.value.col; c.HasNulls() {
		c.Null[i] = false
	}
	if err := d.value.set(i, &element, &d.mem); err != nil {
		return fmt.Errorf("field value: %w", err)
	}
	return nil
}

func firstByte(doc []byte) byte {
	for _, c := range doc {
		if c != ' ' && c != '\t' && c != '\n' && c != '\r' {
			return c
		}
	}
	return 0
}
