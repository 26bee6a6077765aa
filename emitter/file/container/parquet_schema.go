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
	id                 int // its position in the schema, which makes the names of records unique
	optional, repeated bool
	definition         int // the definition level from which it is present
	repetition         int // the repetition level at which it repeats
	first, end         int // its leaves

	leaf     *leafType // nil for a group
	children []*column
	role     role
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
	elements []format.SchemaElement
	next     int
	leaves   int
}

func (b *schemaBuilder) root() (*column, error) {
	return b.column(&column{}, 0)
}

func (b *schemaBuilder) column(parent *column, depth int) (*column, error) {
	const deepest = 64
	if b.next == len(b.elements) || depth > deepest {
		return nil, errors.New("the schema of the Parquet file is incomplete or nested too deep")
	}
	e := &b.elements[b.next]
	c := &column{name: e.Name, id: b.next, definition: parent.definition, repetition: parent.repetition, first: b.leaves}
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
	for range e.NumChildren.V {
		child, err := b.column(c, depth+1)
		if err != nil {
			return nil, err
		}
		c.children = append(c.children, child)
	}
	if len(c.children) == 0 {
		if !e.Type.Valid || depth == 0 {
			return nil, fmt.Errorf("the Parquet column %.40q has neither a type nor fields", e.Name)
		}
		c.leaf = leafTypeOf(e, c.id)
		b.leaves++
	}
	c.end = b.leaves
	c.unwrap(e)
	return c, nil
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
		// A map whose keys have no plain text stays a list of records.
		c.role = asChild
		if len(inner.children) != 2 {
			return
		}
		if key := inner.children[0]; key.leaf != nil && key.leaf.appendKey != nil && !key.optional && !key.repeated {
			inner.role, key.leaf = asEntry, &leafType{append: key.leaf.appendKey}
		}
	}
}

func converted(e *format.SchemaElement, t deprecated.ConvertedType) bool {
	return e.ConvertedType.Valid && e.ConvertedType.V == t
}
