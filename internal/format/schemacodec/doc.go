// Package schemacodec decodes Avro and Protobuf records into columns, and encodes rows as such records.
//
// github.com/twmb/avro and protobuf-go define what a record means. For the common cases, a fast path reads the wanted
// fields straight into columns and skips the others; property tests compare it with the libraries (ADR 0018).
//
// A result depends only on the record, the schemas and the columns. Malformed input is an error, never a panic. The
// writers never round or drop a value: what the schema cannot hold is an error that names the field.
//
// Fields are named by their paths: "address.city" is the field city of the record address, or the entry city of a map.
// A field that the schema lacks is null. Records, messages and maps as a whole are objects.
package schemacodec

import "github.com/tridentd/tridentd/internal/base/vec"

// Target is a column and the path of the field that fills it.
type Target struct {
	Name string
	Col  *vec.Column
	// Convert, if set, replaces the reader's Convert for this column. It also gets the values for a column of type any.
	Convert Convert
}

// Field is the path and the type of a field.
type Field struct {
	Name string
	Type vec.Type
}

// maxDepth bounds the nesting of records, lists and maps.
const maxDepth = 200
