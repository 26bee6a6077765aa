package codec

import (
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// JSON decodes records that are one JSON object each into a struct, a map with string keys, or any. It follows the
// strict rules in the package comment, not json tags: see [StdJSON] for those. It skips the schema ID that a registry's
// JSON Schema serializer puts in front of the object.
func JSON[T any]() Decoder[T] {
	c := newCompiler()
	t := reflect.TypeFor[T]()
	d := &jsonDecoder[T]{}
	if d.node, d.err = c.compile(t, t.String()); d.err == nil && d.node.str == nil && t.Kind() != reflect.Map && t.Kind() != reflect.Interface {
		d.err = fmt.Errorf("%s: expected a struct, a map with string keys, or any, because a record is a JSON object", t)
	}
	d.structures = c.structures
	return d
}

type jsonDecoder[T any] struct {
	node       *node
	structures []*structure
	err        error
}

func (d *jsonDecoder[T]) CSV() bool  { return false }
func (d *jsonDecoder[T]) Err() error { return d.err }

func (d *jsonDecoder[T]) Describe() string {
	if d.err != nil {
		return "json"
	}
	return "json " + d.node.name
}

func (d *jsonDecoder[T]) New() Decode[T] {
	if d.err != nil {
		panic("codec: New called on an invalid decoder: " + d.err.Error())
	}
	s := &jsonDecode[T]{node: d.node}
	if d.node.str == nil {
		s.check = jsonscan.New(nil)
	}
	for _, str := range d.structures {
		s.state.scanners = append(s.state.scanners, jsonscan.NewExactFirst(str.names))
	}
	return s
}

type jsonDecode[T any] struct {
	node   *node
	check  *jsonscan.Scanner // validates the syntax if T is not a struct
	state  jsonState
	inPath hive.Columns
}

func (d *jsonDecode[T]) Begin([]string) error { return nil }

func (d *jsonDecode[T]) Decode(r *batch.Record, into *T) error {
	if r.Value == nil {
		return errNull
	}
	doc, _ := schemaid.Trim(r.Value)
	err := d.decode(doc, reflect.ValueOf(into).Elem())
	if err != nil && !utf8.Valid(doc) {
		return phrase.WithRemedy(err, remedy.NameEncoding)
	}
	return err
}

func (d *jsonDecode[T]) decode(doc []byte, v reflect.Value) error {
	if d.node.str != nil {
		return d.state.object(d.node.str, v, doc, d.inPath)
	}
	if err := d.check.Scan(doc, nil); err != nil {
		return err
	}
	return d.node.json(&d.state, v, jsonscan.Field{Raw: doc, Kind: jsonscan.Object})
}

// jsonState is the scratch space of one decoder.
type jsonState struct {
	scanners []*jsonscan.Scanner // by structure.id
	spans    []jsonscan.Span     // a stack, because structs can be nested and recursive
	fields   []jsonscan.Field    // the same for StdJSON
	text     []byte
	texts    texts
}

// object fills the struct v from the JSON object doc. Fields that doc lacks are taken from the partition columns
// inPath.
func (d *jsonState) object(s *structure, v reflect.Value, doc []byte, inPath hive.Columns) error {
	spans, err := d.scanners[s.id].Locate(doc)
	if err != nil {
		return err
	}
	variables := s.memory.In(v)
	for i := range s.fields {
		if !s.fields[i].node.byKind || !d.setPlain(variables.At(i), &spans[i], doc) {
			return d.fieldsFrom(i, s, v, spans, doc, inPath)
		}
	}
	return nil
}

// fieldsFrom continues object at the first field that is not plain. Such a field may use the same scanner again, so it
// copies the spans.
func (d *jsonState) fieldsFrom(
	first int, s *structure, v reflect.Value, spans []jsonscan.Span, doc []byte, inPath hive.Columns,
) error {
	base := len(d.spans)
	d.spans = append(d.spans, spans...)
	spans = d.spans[base:]
	defer func() { d.spans = d.spans[:base] }()
	variables := s.memory.In(v)
	for i := first; i < len(s.fields); i++ {
		f := &s.fields[i]
		if f.node.byKind && d.setPlain(variables.At(i), &spans[i], doc) {
			continue
		}
		if f.hidden && spans[i].Kind == jsonscan.Missing { // EncodeJSON omits it
			f.in(v).SetZero()
			continue
		}
		if spans[i].Kind == jsonscan.Missing && f.node.text != nil && inPath.Has(s.names[i]) {
			if err := f.node.setFromPath(&d.texts, f.in(v), inPath.Find(s.names[i])); err != nil {
				return err
			}
			continue
		}
		if err := d.set(f.node, f.in(v), spans[i].Field(doc)); err != nil {
			return fmt.Errorf("field %s: %w", s.names[i], err)
		}
	}
	return nil
}

// setPlain decodes the most common integers and strings without reflection. It returns false for any other value.
func (d *jsonState) setPlain(to mem.Scalar, from *jsonscan.Span, doc []byte) bool {
	switch {
	case to.Kind() == mem.Int64 && from.Kind == jsonscan.Number:
		n, ok := from.SmallInt(doc)
		to.SetInt64(n)
		return ok
	case to.Kind() == mem.String && from.Kind == jsonscan.String && !from.Escaped:
		to.SetText(d.texts.of(doc[from.Start:from.End]))
		return true
	}
	return false
}

// set decodes a field. It rejects null for types that are not nullable.
func (d *jsonState) set(n *node, v reflect.Value, f jsonscan.Field) error {
	if !n.null {
		switch f.Kind {
		case jsonscan.Missing:
			return errMissing
		case jsonscan.Null:
			return errNullField
		}
	}
	return n.json(d, v, f)
}

// withText calls set with a string's unescaped content.
func (d *jsonState) withText(f jsonscan.Field, v reflect.Value, set setter) error {
	if !f.Escaped {
		return set(&d.texts, v, f.Raw)
	}
	var err error
	if d.text, err = jsonscan.Unescape(d.text[:0], f.Raw); err != nil {
		return err
	}
	return set(&d.texts, v, d.text)
}
