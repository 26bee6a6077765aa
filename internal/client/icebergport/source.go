package icebergport

import (
	"context"

	"github.com/tridentd/tridentd/emitter"
)

// SourceSettings are those of a source in a pipeline file.
type SourceSettings struct {
	Access
	IsFinite, IgnoresChanges bool
}

// SourceDriver is package icebergsource.
type SourceDriver interface {
	// Source does no I/O.
	Source(SourceSettings) emitter.Source
	// Header returns batch.Chunk.Fields for all columns of a table that can be read.
	Header(context.Context, Access) ([]string, error)
}

// LinkedSource is the driver of this program. Only the init function of package icebergsource sets it.
var LinkedSource SourceDriver = missing{}

func (missing) Source(s SourceSettings) emitter.Source { return missingSource(s.Table) }

func (missing) Header(context.Context, Access) ([]string, error) { return nil, errMissing }

// missingSource stands for the source of a table, so that commands which only read the store still work.
type missingSource string

func (s missingSource) Describe() string { return DescribeSource(string(s)) }

func (missingSource) Open(string, emitter.Framing, emitter.Env) (emitter.Emitter, error) {
	return nil, errMissing
}

// DescribeSource returns emitter.Source.Describe for a table.
func DescribeSource(table string) string { return "iceberg table " + table }
