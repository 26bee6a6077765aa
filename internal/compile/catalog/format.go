package catalog

import (
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/serde"
	"github.com/tridentd/tridentd/internal/plan"
)

// Encoding is the encoding of a record's value.
type Encoding uint8

// The encodings. The zero value is for a source whose settings are invalid.
const (
	JSON       Encoding = iota + 1
	CSV                 // with a header line, unless Format.InTopic
	String              // UTF-8 text, in the field "value"
	Bytes               // raw bytes, in the field "value"
	BySchema            // decoded by Format.Schema, as Avro and Protobuf are
	Serialized          // the field "value", decoded by Format.Serializer
)

// Format says how the values of records become columns.
type Format struct {
	Encoding Encoding
	Types    []types.Field // the declared fields, which are validated in every record
	Header   []string      // CSV: the columns of the files; nil if they are not known yet
	Nulls    []string      // CSV: the texts that stand for null
	Optional []string      // CSV: the columns that are null in a file that lacks them
	WholeTo  string        // CSV: a sink that writes all columns, so that a file must not have unknown ones
	// Dialect is set for CSV in topics, which has no header line. Header then names the cells of each record.
	Dialect  csvscan.Dialect
	NullRule NullRule // CSV
	// SQL has the columns of a table in SQL, including record properties, by name. See DeclareSQL.
	SQL map[string]*SQLColumn
	// Times has the formats of the declared timestamps that have a unit, a layout or a zone.
	Times      map[string]*timefmt.Format
	Schema     Schema           // BySchema; for Serialized, only its fields
	Serializer serde.Serializer // Serialized

	// Changes decodes the records instead if they are the change events of a database. The encoding is BySchema.
	Changes NewChangeDecoder

	// Replicated says that the records are those of a plan.Received source. Its table's own task decodes them.
	Replicated bool

	// Key says how the keys of records become the fields "_key.NAME"; nil if they are not decoded.
	Key *Format
	// SinksWithoutFields lists the sinks that would lose a field of a record if the pipeline does not declare it.
	SinksWithoutFields []SinkWithoutFields
	// SkipTombstones drops records with a null value, except for the tables that they delete rows of.
	SkipTombstones bool
}

// NullRule says which CSV cells of a text column are null. In other columns, an empty cell always is.
type NullRule string

// The rules. Users can name NullsListed and NullsUnquoted.
const (
	NullsUnstated NullRule = ""         // none are, with a warning if a file suggests otherwise
	NullsListed   NullRule = "listed"   // those in Format.Nulls
	NullsUnquoted NullRule = "unquoted" // those in Format.Nulls, or else the empty ones, unless they are in quotes

	// NullsByColumn is the default of SQL: the empty ones without quotes, unless the column is NOT NULL.
	NullsByColumn NullRule = plan.NullsByColumn
)

// InTopic reports whether the records are CSV without a header line.
func (f *Format) InTopic() bool { return f.Dialect.Origin != csvscan.File }

// SinkWithoutFields is a sink that has no list of fields, and so is meant to write all fields of a source's records.
type SinkWithoutFields struct {
	Name    string
	Written []string // the fields that it writes
	Dropped []string // those that a step before it drops
}

// Schema describes and decodes records of an encoding that the compiler does not know.
type Schema struct {
	Fields []types.Field // those known in advance
	// Has reports whether a record can have a field. If it is nil, a record can have any.
	Has func(path string) bool
	// Missing and Header are set if the data brings its own schemas. See plan.Fields.
	Missing func(header, paths []string) map[string]string
	Header  func(*batch.Record) []string
	// InSchema is plan.Fields.InSchema.
	InSchema func(header []string, path string) plan.SchemaField
	// OfEachFile says that each file is read by its own schema.
	OfEachFile bool
	// NewDecoder returns a decoder for one task. It may allocate values in mem, which is reset for each block.
	NewDecoder func(fields []Target, mem *vec.Arena) Decoder
}

// Decoder fills columns from records, one block after the other. Only one goroutine uses it.
type Decoder interface {
	// Header announces the column names of the records that follow; nil if the source has none.
	Header(fields []string) error
	// Reset starts a block. The values of the previous block are no longer needed.
	Reset()
	// Decode fills row i of the columns. A *batch.Error fails the batch; any other error rejects the record.
	Decode(r *batch.Record, i int) error
}

// Target is a field of a record and the column that a Decoder writes it to.
type Target struct {
	Name   string
	Type   vec.Type
	Column *vec.Column
	SQL    *SQLColumn // nil unless the field is declared in SQL
	Unused bool       // the field is only validated
	// Set stores a value in row i by the SQL type. It is given to Schema.NewDecoder for the fields that have one.
	Set func(c *vec.Column, i int, v value.Value) error
}

// Plain reports whether the value is a single field. A null value is then an ordinary value, not a bad record.
func (f *Format) Plain() bool { return f.Encoding == String || f.Encoding == Bytes }

// MayHave reports whether a record can have a field that is not declared.
func (f *Format) MayHave(name string) bool {
	if strings.Contains(name, ".") && f.Encoding != JSON && f.Encoding != BySchema {
		return false
	}
	return f.Schema.Has == nil || f.Schema.Has(name)
}

// TypeOf returns the type of a field, declared or not.
func (f *Format) TypeOf(name string) types.Type {
	for _, fields := range [][]types.Field{f.Types, f.Schema.Fields} {
		if i := types.Index(fields, name); i >= 0 {
			return fields[i].Type
		}
	}
	if f.Encoding == CSV {
		return types.String
	}
	return types.Any
}

// TimeFormat returns the declared format of a timestamp by its name in the data, or nil.
func (f *Format) TimeFormat(inData string) *timefmt.Format {
	if IsProperty(inData) {
		return f.Times[DataPrefix+inData]
	}
	return f.Times[inData]
}

// OpField is the field that names the operation in the rows of a source of change events.
const OpField = "_op"

// NewChangeDecoder returns a decoder of change events for one task. It may allocate values in mem.
type NewChangeDecoder func(columns []debezium.Column, mem *vec.Arena) *debezium.Decoder

// Arguments returns the format of a query's arguments: one JSON object with the given fields.
func Arguments(params []types.Field) *Format { return &Format{Encoding: JSON, Types: params} }
