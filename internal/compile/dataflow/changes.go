package dataflow

import (
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// OpField is the field that names the operation in the rows of a source of change events.
const OpField = "_op"

// NewChangeDecoder returns a decoder of change events for one task. It may allocate values in mem.
type NewChangeDecoder func(columns []debezium.Column, mem *vec.Arena) *debezium.Decoder

// Captures reports whether rows at this point are the records of a source of change events.
func (e *Env) Captures() bool { return e.Stage.Source != nil && e.Stage.Source.Format.Changes != nil }
