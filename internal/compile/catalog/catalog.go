// Package catalog holds what a relational plan refers to by name: its sources, static tables and sinks, with their
// connectors and formats. Unlike a plan, it holds Go functions and secrets, so it is never stored.
package catalog

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// Catalog is what a plan needs in order to run.
type Catalog struct {
	Sources map[string]*Source
	Tables  map[string]*Table
	Sinks   []*Sink // sorted by name

	// IsTransient reports whether the error of a user's function fails the attempt instead of the record. If it is nil,
	// no error does.
	IsTransient func(error) bool
}

// Source is an input of records.
type Source struct {
	Format *Format
	// TimeField names the field that has the event time. It is empty if there is none.
	TimeField string
	// Connector has the source's policies and opens its emitter. The compiler sets NewTask and Parallel.
	Connector plan.Source
}

// Table is a static table.
type Table struct {
	Format *Format
	// Connector opens the table's emitter. The compiler sets Build.
	Connector plan.Static
}

// Sink is a sink, and how rows become its records.
type Sink struct {
	Connector plan.Sink
	// Keyed says that the destination has keys, so that the order of rows matters even after a shuffle.
	Keyed bool
	// Folder names the directory of a row by its time; nil if the sink has no directories. All times of one hour share
	// a directory. A null is passed as the zero time.
	Folder func(time.Time) string
	// Convert, if it is not nil, returns the expression that is encoded in place of a field, or nil for the field itself.
	Convert func(field rel.Column) *scalar.Expr
	// WritesNumbers, if it is not nil, reports whether the decimals in a field are numbers in JSON, and not strings.
	WritesNumbers func(field string) bool
	// WritesLocalTime, if it is not nil, reports whether the timestamps in a field are written as text without a zone.
	WritesLocalTime func(field string) bool
	// LocalKey names the members of a key in text that are written like that. The empty name stands for the whole key.
	LocalKey []string
	// LocalHeaders names the headers that are written like that.
	LocalHeaders []string
	// NewWriter returns one task's encoder of the given columns. If it is nil, rows are written as JSON objects.
	NewWriter func(fields []types.Field, columns []*vec.Column) RowWriter
	// NewKeyWriter is the same for rel.Write.KeyFields. It is nil if keys are text.
	NewKeyWriter func(fields []types.Field, columns []*vec.Column) RowWriter
	// NewValidator, if it is not nil, returns one task's check of encoded rows, or nil. columns has the values of the
	// fields that are written as members of a JSON object, by name. It lacks local times.
	NewValidator func(columns map[string]*vec.Column) Validator
}

// Validator checks the encoding of row i. An error rejects the row.
type Validator func(i int, encoded []byte) error

// RowWriter encodes the rows of a fixed set of columns.
type RowWriter interface {
	// Write appends row i to dst and returns the extended slice, even with an error. An error rejects the row.
	Write(dst []byte, i int) ([]byte, error)
}
