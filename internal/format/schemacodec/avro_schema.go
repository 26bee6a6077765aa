package schemacodec

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// AvroSchema is a parsed Avro schema. It is immutable.
type AvroSchema struct {
	parsed    *avro.Schema
	root      *avroType
	rawSchema *rawSchema
}

// rawSchema decodes logical types as their underlying types, because the library's own conversions lose information
// such as the unit of a time of day. It is parsed on first use.
type rawSchema struct {
	get func() (*avro.Schema, error)
}

func (s *AvroSchema) raw() (*avro.Schema, error) { return s.rawSchema.get() }

func newAvroSchema(parsed *avro.Schema) (*AvroSchema, error) {
	b := avroBuilder{named: map[string]*avroType{}}
	root, err := b.build(parsed.Root())
	if err != nil {
		return nil, err
	}
	raw := sync.OnceValues(func() (*avro.Schema, error) {
		opts := []avro.SchemaOpt{laxNames}
		for _, name := range []string{
			"decimal", "big-decimal", "uuid", "duration", "date", "time-millis", "time-micros",
			"timestamp-millis", "timestamp-micros", "timestamp-nanos",
			"local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos",
		} {
			opts = append(opts, avro.CustomType{LogicalType: name})
		}
		return parsed.Root().Schema(opts...)
	})
	return &AvroSchema{parsed: parsed, root: root, rawSchema: &rawSchema{raw}}, nil
}

// String returns the schema in JSON.
func (s *AvroSchema) String() string { return s.parsed.String() }

// Parsed returns the library's schema.
func (s *AvroSchema) Parsed() *avro.Schema { return s.parsed }

// Compatible returns nil if records written by writer can be read as s. Some records may still be refused, for a
// union branch or an enum symbol that s lacks.
func (s *AvroSchema) Compatible(writer *AvroSchema) error {
	_, err := ResolveAvro(writer, s)
	return err
}

type avroKind uint8

const (
	avroNull avroKind = iota
	avroBool
	avroInt
	avroLong
	avroFloat
	avroDouble
	avroBytes
	avroString
	avroFixed
	avroEnum
	avroArray
	avroMap
	avroUnion
	avroRecord
)

var avroKindNames = []string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string", "fixed", "enum", "array", "map", "union",
	"record",
}

// avroLogical is a logical type that changes the kind of a value. Other logical types are read as their underlying
// types, and so are those on a type that they do not apply to.
type avroLogical uint8

const (
	plainType avroLogical = iota
	logicalDecimal
	logicalUUID // on a fixed
	logicalDate
	logicalMillis
	logicalMicros
	logicalNanos
)

// avroType is one type of a schema, with its references resolved. A named type may contain itself.
type avroType struct {
	kind    avroKind
	name    string   // the full name of a record, an enum or a fixed; otherwise the name of the kind
	aliases []string // as the schema spells them
	empty   bool     // a value may take no bytes

	logical avroLogical
	local   bool          // a date or a timestamp is in no particular zone
	unit    time.Duration // the unit of a date, a timestamp or a time of day
	scale   int           // the scale of a decimal
	digits  int           // the precision of a decimal

	isDuration bool // a fixed holds months, days and milliseconds

	size    int      // the length of a fixed in bytes
	symbols []string // the symbols of an enum
	hasDef  bool     // an enum has a default symbol
	fields  []avroField
	of      *avroType   // the elements of an array, or the values of a map
	options []*avroType // the branches of a union
}

type avroField struct {
	name    string
	aliases []string
	typ     *avroType
	def     func() ([]byte, error) // returns the encoded default; nil if the field has none
}

func (t *avroType) named() bool {
	return t.kind == avroRecord || t.kind == avroEnum || t.kind == avroFixed
}

func (t *avroType) String() string {
	if t.named() {
		return avroKindNames[t.kind] + " " + t.name
	}
	return t.name
}

// field returns the index of a record's field, or -1.
func (t *avroType) field(name string) int {
	return slices.IndexFunc(t.fields, func(f avroField) bool { return f.name == name })
}

// branches returns the branches of a union, or else t itself.
func (t *avroType) branches() []*avroType {
	if t.kind == avroUnion {
		return t.options
	}
	return []*avroType{t}
}

type avroBuilder struct {
	named map[string]*avroType
	space string // the enclosing namespace
}

func (b *avroBuilder) build(n *avro.SchemaNode) (*avroType, error) {
	kind := slices.Index(avroKindNames, n.Type)
	if n.Type == "error" {
		kind = int(avroRecord)
	}
	if kind < 0 {
		return b.reference(n.Type)
	}
	t := &avroType{kind: avroKind(kind), name: n.Type, size: n.Size, symbols: n.Symbols, hasDef: n.HasEnumDefault}
	if t.named() {
		t.name, t.aliases = n.Name, n.Aliases
		if n.Namespace != "" && !strings.Contains(n.Name, ".") {
			t.name = n.Namespace + "." + n.Name
		}
		b.named[t.name] = t
		defer func(outer string) { b.space = outer }(b.space)
		b.space = t.name[:max(strings.LastIndexByte(t.name, '.'), 0)]
	}
	t.setLogical(n)
	t.empty = t.kind == avroNull || t.kind == avroRecord || t.kind == avroFixed && n.Size == 0
	var err error
	switch t.kind {
	case avroArray:
		t.of, err = b.build(n.Items)
	case avroMap:
		t.of, err = b.build(n.Values)
	case avroUnion:
		for i := range n.Branches {
			o, err := b.build(&n.Branches[i])
			if err != nil {
				return nil, err
			}
			t.options = append(t.options, o)
		}
	case avroRecord:
		for i := range n.Fields {
			f := &n.Fields[i]
			ft, err := b.build(&f.Type)
			if err != nil {
				return nil, fmt.Errorf("field %s: %w", f.Name, err)
			}
			t.empty = t.empty && ft.empty
			t.fields = append(t.fields, avroField{name: f.Name, aliases: f.Aliases, typ: ft, def: defaultOfField(f, ft)})
		}
	default:
	}
	return t, err
}

func (b *avroBuilder) reference(name string) (*avroType, error) {
	if t := b.named[b.space+"."+name]; t != nil && !strings.Contains(name, ".") {
		return t, nil
	}
	if t := b.named[name]; t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("type %s is not defined", name)
}

// defaultOfField returns a function that has the library encode the default of f, whose type is t.
func defaultOfField(f *avro.SchemaField, t *avroType) func() ([]byte, error) {
	if !f.HasDefault {
		return nil
	}
	return sync.OnceValues(func() ([]byte, error) {
		holder := avro.SchemaNode{Type: "record", Name: "tridentd_default", Fields: []avro.SchemaField{*f}}
		s, err := holder.Schema(laxNames)
		if err != nil {
			return nil, err
		}
		b, err := s.Encode(map[string]any{})
		if err == nil {
			sortMaps(t, b, byKey)
		}
		return b, err
	})
}

func (t *avroType) setLogical(n *avro.SchemaNode) {
	t.local = n.LogicalType == "date" || strings.HasPrefix(n.LogicalType, "local-") || n.Props[timefmt.LocalProperty] == true
	switch name := strings.Replace(n.LogicalType, "local-timestamp-", "timestamp-", 1); {
	case name == "decimal" && (t.kind == avroBytes || t.kind == avroFixed):
		t.logical = logicalDecimal
		t.scale = n.Scale
		t.digits = n.Precision
	case name == "uuid" && t.kind == avroFixed && n.Size == 16:
		t.logical = logicalUUID
	case name == "date" && t.kind == avroInt:
		t.logical, t.unit = logicalDate, 24*time.Hour
	case name == "timestamp-millis" && t.kind == avroLong:
		t.logical, t.unit = logicalMillis, time.Millisecond
	case name == "timestamp-micros" && t.kind == avroLong:
		t.logical, t.unit = logicalMicros, time.Microsecond
	case name == "timestamp-nanos" && t.kind == avroLong:
		t.logical, t.unit = logicalNanos, time.Nanosecond
	case name == "time-millis" && t.kind == avroInt:
		t.unit = time.Millisecond
	case name == "time-micros" && t.kind == avroLong:
		t.unit = time.Microsecond
	case name == "duration" && t.kind == avroFixed && n.Size == 12:
		t.isDuration = true
	}
}

// isTime reports whether t is a date or a timestamp.
func (t *avroType) isTime() bool { return t.logical >= logicalDate }

// optional returns the other branch of a union of null and one type, or else t itself.
func (t *avroType) optional() *avroType {
	if t.kind == avroUnion && len(t.options) == 2 {
		switch {
		case t.options[0].kind == avroNull:
			return t.options[1]
		case t.options[1].kind == avroNull:
			return t.options[0]
		}
	}
	return t
}

// column returns the type of a column that takes every value of t.
func (t *avroType) column() vec.Type {
	kind := vec.Any
	t = t.optional()
	switch {
	case t.logical == logicalDecimal:
		kind = vec.Decimal
	case t.isTime():
		kind = vec.Time
	case t.logical == logicalUUID, t.kind == avroString, t.kind == avroEnum:
		kind = vec.String
	case t.kind == avroBool:
		kind = vec.Bool
	case t.kind == avroInt, t.kind == avroLong:
		kind = vec.Int
	case t.kind == avroFloat, t.kind == avroDouble:
		kind = vec.Float
	case t.kind == avroBytes, t.kind == avroFixed:
		kind = vec.Bytes
	}
	return vec.Type{Kind: kind}
}

// hasMembers reports whether the values of t are objects.
func (t *avroType) hasMembers() bool { return t.kind == avroRecord || t.kind == avroMap }

// Fields lists the fields that are neither records nor maps, in the order of the schema. Those of nested records
// appear under their paths.
func (s *AvroSchema) Fields() []Field {
	root := s.root.optional()
	if !slices.ContainsFunc(root.branches(), (*avroType).hasMembers) {
		return []Field{{wholeValue, root.column()}}
	}
	var all []Field
	walkAvro(root, "", nil, func(f Field) { all = append(all, f) })
	return all
}

func walkAvro(t *avroType, prefix string, within []*avroType, add func(Field)) {
	within = append(within, t)
	for i := range t.fields {
		f := &t.fields[i]
		of := f.typ.optional()
		switch {
		case of.kind == avroRecord && slices.Contains(within, of), of.kind == avroMap:
		case of.kind == avroRecord:
			walkAvro(of, prefix+f.name+".", within, add)
		default:
			add(Field{prefix + f.name, f.typ.column()})
		}
	}
}

// Has reports whether a record can have a field with the given path.
func (s *AvroSchema) Has(path string) bool {
	t := s.root.optional()
	if path == wholeValue && !t.hasMembers() {
		return true
	}
	for name := range strings.SplitSeq(path, ".") {
		t = t.optional()
		switch t.kind {
		case avroMap:
			t = t.of
		case avroUnion:
			return true // one of its records may have it
		case avroRecord:
			i := t.field(name)
			if i < 0 {
				return false
			}
			t = t.fields[i].typ
		default:
			return false
		}
	}
	return true
}
