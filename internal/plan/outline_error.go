package plan

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
)

// IsStage reports whether a location is a shard of a later stage, and not a partition of a source.
func (o *Outline) IsStage(p batch.Partition) bool {
	if r := o.Relation(p.Source); r != nil && r.Kind == KindTable {
		return false
	}
	return p.Topic == "" && o.InternalOf(p.Source) != nil
}

// ForUser returns an error in the terms of the pipeline's file or program.
func (p *Plan) ForUser(e batch.Error) *batch.Error {
	if p.Outline != nil && e.Err != nil {
		p.Outline.locate(&e)
	}
	if e.Err != nil && slices.Contains(p.DatabaseTables(), e.Partition.Source) {
		e.Err = &tableError{e.Err, e.Partition.Source}
	}
	return p.Speller().BatchError(&e)
}

// tableError makes a batch.Error name a database's table in place of its partition.
type tableError struct {
	error
	source string
}

func (e *tableError) Unwrap() error         { return e.error }
func (e *tableError) DatabaseTable() string { return e.source }

// locate replaces a location in a later stage, whose shards and offsets mean nothing to users, with the line of the
// failing query.
func (o *Outline) locate(e *batch.Error) {
	if o.Relation(e.Op) == nil { // the steps that an operator takes itself have its name
		e.Op = o.Label(e.Op)
	}
	if e.File != "" || !o.IsStage(e.Partition) {
		return
	}
	e.File, e.Line = o.File, int64(o.lineOf(e.Op, e.Partition.Source))
	e.Partition, e.Offset = batch.Partition{}, batch.NoOffset
}

// lineOf returns the line of the relation that labels a step, or else of the first one that a stage serves.
func (o *Outline) lineOf(step, stage string) int {
	for _, r := range o.Relations {
		if r.Label() == step {
			return r.Line
		}
	}
	return o.Relation(o.InternalOf(stage).Serves[0]).Line
}
