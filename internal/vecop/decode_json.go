package vecop

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/dataflow"
	"github.com/tridentd/tridentd/internal/jsonscan"
	"github.com/tridentd/tridentd/internal/vec"
)

// jsonDecoder decodes the needed fields of JSON documents.
type jsonDecoder struct {
	object jsonObject
	value  int // the index of the field "value"; -1 if it is not needed
	mem    jsonMemory
	fields []dataflow.Target
}

// jsonObject decodes the members of one object, into columns or as nested objects.
type jsonObject struct {
	scan   *jsonscan.Scanner
	found  []jsonscan.Field
	names  []string
	cols   []*vec.Column // nil: nothing reads the member itself
	nested []*jsonObject // nil: nothing reads within the member
	flat   []flatMember
}

// flatMember is a member with dots in its name. {"a.b": 1} means the same as {"a": {"b": 1}}, and sinks write rows so.
type flatMember struct {
	at     int // its index in names
	within int // the member whose object may hold the field instead
	col    *vec.Column
}

func newJSONDecoder(fields []dataflow.Target, mem *vec.Arena) *jsonDecoder {
	d := &jsonDecoder{value: -1, mem: jsonMemory{Arena: mem}, fields: fields}
	for i, f := range fields {
		d.object.want(strings.Split(f.Name, "."), f.Column)
		if f.Name == "value" {
			d.value = i
		}
	}
	d.object.finish()
	return d
}

func (o *jsonObject) want(path []string, col *vec.Column) {
	i := slices.Index(o.names, path[0])
	if i < 0 {
		i = len(o.names)
		o.names = append(o.names, path[0])
		o.cols, o.nested = append(o.cols, nil), append(o.nested, nil)
	}
	if len(path) == 1 {
		o.cols[i] = col
		return
	}
	o.flat = append(o.flat, flatMember{at: len(o.names), within: i, col: col})
	o.names = append(o.names, strings.Join(path, "."))
	o.cols, o.nested = append(o.cols, nil), append(o.nested, nil)
	if o.nested[i] == nil {
		o.nested[i] = new(jsonObject)
	}
	o.nested[i].want(path[1:], col)
}

func (o *jsonObject) finish() {
	o.scan, o.found = jsonscan.New(o.names), make([]jsonscan.Field, len(o.names))
	for _, n := range o.nested {
		if n != nil {
			n.finish()
		}
	}
}

func (d *jsonDecoder) Header([]string) error { return nil }
func (d *jsonDecoder) Reset()                {}

func (d *jsonDecoder) Decode(r *batch.Record, i int) error {
	if err := d.object.scan.Scan(r.Value, d.object.found); err != nil {
		return d.other(r.Value, i, err)
	}
	return d.object.set(i, &d.mem)
}

func (o *jsonObject) set(i int, mem *jsonMemory) error {
	for k := range o.found {
		f := &o.found[k]
		if c := o.cols[k]; c != nil {
			if err := setJSON(c, i, f, mem); err != nil {
				return fmt.Errorf("field %s: %w", o.names[k], err)
			}
		}
		n := o.nested[k]
		if n == nil {
			continue
		}
		switch f.Kind {
		case jsonscan.Object:
			if err := n.scan.Scan(f.Raw, n.found); err != nil {
				return fmt.Errorf("field %s: %w", o.names[k], err)
			}
			if err := n.set(i, mem); err != nil {
				return fmt.Errorf("field %s: %w", o.names[k], err)
			}
		case jsonscan.Missing, jsonscan.Null:
			n.setNull(i)
		default:
			if !o.hasFlat(k) {
				return fmt.Errorf("field %s: %w", o.names[k], due(f, "an object"))
			}
			n.setNull(i)
		}
	}
	return o.setFlat(i, mem)
}

// hasFlat reports whether the document has a flat member within member k, which then need not be an object.
func (o *jsonObject) hasFlat(k int) bool {
	return slices.ContainsFunc(o.flat, func(m flatMember) bool { return m.within == k && o.found[m.at].Kind != jsonscan.Missing })
}

// setFlat decodes the flat members.
func (o *jsonObject) setFlat(i int, mem *jsonMemory) error {
	for _, m := range o.flat {
		f := &o.found[m.at]
		if f.Kind == jsonscan.Missing || f.Kind == jsonscan.Null {
			continue
		}
		if !m.col.IsNull(i) {
			return fmt.Errorf("field %s occurs twice: under its whole name, and in the object %s", o.names[m.at], o.names[m.within])
		}
		m.col.Null[i] = false
		if err := setJSON(m.col, i, f, mem); err != nil {
			return fmt.Errorf("field %s: %w", o.names[m.at], err)
		}
	}
	return nil
}

func (o *jsonObject) setNull(i int) {
	for k, c := range o.cols {
		if c != nil {
			c.SetNull(i)
		}
		if n := o.nested[k]; n != nil {
			n.setNull(i)
		}
	}
}

// other handles a value that the scanner refused. A valid document that is not an object becomes the field "value".
func (d *jsonDecoder) other(doc []byte, i int, refused error) error {
	null := doc == nil
	if !null {
		if !json.Valid(doc) || !utf8.Valid(doc) || firstByte(doc) == '{' {
			return refused
		}
		null = firstByte(doc) == 'n'
	}
	switch {
	case d.value >= 0:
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
	c := d.fields[d.value].Column
	if c.HasNulls() {
		c.Null[i] = false
	}
	if err := setJSON(c, i, &element, &d.mem); err != nil {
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
