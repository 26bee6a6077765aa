package container

import (
	"errors"
	"fmt"

	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"
)

// column is a node of a Parquet schema.
type column struct {
	name               string
	parent             *column
	id                 int // its position in the schema, which makes the names of records unique
	optional, repeated bool
	definition         int // the definition level from which it is present
	repetition         int // the repetition level at which it repeats
	first, end         int // the range of its leaves in schemaBuilder.leaves

	leaf     *leafType   // nil for a group
	physical format.Type // of a leaf
	width    int         // the bytes of a leaf's value; 0 for booleans and byte arrays

	children []*column
	role     role

	isOmitted bool // it is not read, and its Avro type is null
}

// path returns the names from the root down to c, for messages.
func (c *column) path() string {
	if c.parent == nil || c.parent.id == 0 {
		return c.name
	}
	return c.parent.path() + "." + c.name
}

// role says what a group stands for.
type role uint8

const (
	asRecord role = iota
	asChild       // it only wraps its one child: a list, a map, or the repeated group within a list
	asEntry       // it is the repeated key and value of a map
)

// object is a JSON object of an Avro schema.
type object = map[string]any

// avroType returns the Avro type of c with its repetition.
func (c *column) avroType() any {
	switch {
	case c.isOmitted:
		return "null"
	case c.role == asEntry:
		return object{"type": "map", "values": c.children[1].avroType()}
	case c.repeated:
		return object{"type": "array", "items": c.contentType()}
	case c.optional:
		return []any{"null", c.contentType()}
	}
	return c.contentType()
}

// contentType returns the Avro type of one occurrence of c.
func (c *column) contentType() any {
	switch {
	case c.leaf != nil:
		return c.leaf.avro
	case c.role == asChild:
		return c.children[0].avroType()
	}
	fields := make([]object, len(c.children))
	for i, child := range c.children {
		fields[i] = object{"name": child.name, "type": child.avroType()}
	}
	return object{"type": "record", "name": fmt.Sprintf("group%d", c.id), "fields": fields}
}

// schemaBuilder builds the tree of a schema, which a file lists in depth-first order.
type schemaBuilder struct {
	elements    []format.SchemaElement
	halfAsBytes bool // as in parquetOptions
	next        int
	leaves      []*column
}

func (b *schemaBuilder) root() (*column, error) {
	return b.column(&column{}, 0)
}

func (b *schemaBuilder) column(parent *column, depth int) (*column, error) {
	const deepest = 64
	switch {
	case b.next == len(b.elements):
		return nil, errors.New("the schema of the Parquet file is incomplete")
	case depth > deepest:
		return nil, unsupported(fmt.Sprintf("Parquet schemas of more than %d levels are not supported", deepest),
			"write the file with less nesting")
	}
	e := &b.elements[b.next]
	c := &column{name: e.Name, parent: parent, id: b.next, first: len(b.leaves)}
	c.definition, c.repetition = parent.definition, parent.repetition
	b.next++
	if depth > 0 { // some writers call the root repeated
		c.optional, c.repeated = e.RepetitionType.V == format.Optional, e.RepetitionType.V == format.Repeated
	}
	if c.optional || c.repeated {
		c.definition++
	}
	if c.repeated {
		c.repetition++
	}
	names := map[string]bool{}
	for range e.NumChildren.V {
		child, err := b.column(c, depth+1)
		if err != nil {
			return nil, err
		}
		if names[child.name] {
			return nil, unsupported(fmt.Sprintf("Parquet columns with the same name are not supported, such as %.80q", child.path()),
				"write the file with distinct names")
		}
		c.children = append(c.children, child)
		names[child.name] = true
	}
	if len(c.children) == 0 && depth > 0 {
		if err := b.addLeaf(c, e); err != nil {
			return nil, err
		}
	}
	c.end = len(b.leaves)
	c.unwrap(e)
	return c, nil
}

func (b *schemaBuilder) addLeaf(c *column, e *format.SchemaElement) error {
	if !e.Type.Valid {
		return unsupported(fmt.Sprintf("Parquet groups without fields are not supported, such as %.80q", c.path()),
			"write the file without that column")
	}
	c.physical = e.Type.V
	switch c.physical {
	case format.Boolean, format.ByteArray:
	case format.Int32, format.Float:
		c.width = 4
	case format.Int64, format.Double:
		c.width = 8
	case format.Int96:
		c.width = 12
	case format.FixedLenByteArray:
		c.width = int(e.TypeLength.V)
		if c.width <= 0 {
			return fmt.Errorf("the Parquet column %.80q has values of %d bytes", c.path(), c.width)
		}
	default:
		return unsupported(fmt.Sprintf("the physical type %d of the Parquet column %.80q is not supported", c.physical, c.path()),
			"write the file without that column")
	}
	c.leaf = b.leafTypeOf(e, c.id)
	b.leaves = append(b.leaves, c)
	return nil
}

// unwrap recognizes lists and maps, including the legacy forms that the Parquet specification describes.
func (c *column) unwrap(e *format.SchemaElement) {
	if len(c.children) != 1 || !c.children[0].repeated {
		return
	}
	_, isList := e.LogicalType.Value.(*format.ListType)
	_, isMap := e.LogicalType.Value.(*format.MapType)
	switch inner := c.children[0]; {
	case isList || converted(e, deprecated.List):
		c.role = asChild
		if len(inner.children) == 1 && !inner.children[0].repeated && inner.name != "array" && inner.name != c.name+"_tuple" {
			inner.role = asChild
		}
	case isMap || converted(e, deprecated.Map) || converted(e, deprecated.MapKeyValue):
		// A map whose keys cannot be converted to strings remains a list of records.
		c.role = asChild
		if len(inner.children) != 2 {
			return
		}
		if key := inner.children[0]; key.leaf != nil && key.leaf.appendKey != nil && !key.optional && !key.repeated {
			inner.role = asEntry
			key.leaf = &leafType{append: key.leaf.appendKey}
		}
	}
}

func converted(e *format.SchemaElement, t deprecated.ConvertedType) bool {
	return e.ConvertedType.Valid && e.ConvertedType.V == t
}
