package plan

import (
	"iter"

	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// ReadableInput is the correction that stands for all input that an earlier release rejected and this one reads.
const ReadableInput = "readable-input"

// Retractions names the correction that makes aggregates take retractions. The states that it affects are compiled as
// Choices.NonRetracting.
const Retractions = "retractions"

// Correction is a change to results that older batches predate. A plan lists the corrections that can affect it, so
// that a replay that differs names them instead of blaming the user's functions or disk.
type Correction struct {
	// Name identifies the correction in messages and in docs/internals/format.md.
	Name string
	// Since is the first semantics version that has the correction.
	Since txstate.Semantics
	// Affects returns the states whose stored rows the correction invalidates. If there are any, the store keeps
	// semantics version 1 until a migration rebuilds them. It is called at each start on a store of that version, and
	// is nil if the correction leaves stored rows valid.
	Affects func(Stored) (states []string, err error)
	// Outdated returns the states whose stored schemas show that they were computed without the correction. They keep
	// their old meaning under any semantics version, until a migration rebuilds them. An OutdatedSource stands for all
	// states that the source feeds. It may be nil.
	Outdated func(Stored) (states []string)
}

// OutdatedSource returns the name by which Correction.Outdated lists a source. No state can have it.
func OutdatedSource(id string) string { return "source " + id }

// SchemaResolution is the correction of how records with a schema ID are matched with the pipeline's own schema.
var SchemaResolution = Correction{Name: "schema-resolution", Since: txstate.SemanticsStableDigests}

// TombstoneOrder is the correction that applies tombstones in the order of their records. Earlier releases applied them
// after the rest of their block: always in a table with a history, and in any other table if memory was short.
var TombstoneOrder = Correction{Name: "tombstone-order", Since: txstate.Semantics9}

// Stored gives a Correction access to the committed content of a store.
type Stored interface {
	// Schema returns the schema of a state in the pipeline that last ran on the store.
	Schema(name string) (state.Schema, bool)
	// Keys yields the encoded keys of a state. A key is valid until the next one is yielded.
	Keys(name string) iter.Seq2[[]byte, error]
}

// StoredSources is implemented by the Stored that Correction.Outdated gets. It is separate because the methods of
// Stored are part of a released API.
type StoredSources interface {
	// Source returns the definition of a source in the pipeline that last ran on the store, and whether it feeds a
	// state.
	Source(id string) (_ Part, feeds bool)
}

// Correct declares that a correction can affect the plan. It ignores one whose name is already declared.
func (p *Plan) Correct(c Correction) {
	if _, declared := p.Correction(c.Name); !declared {
		p.Corrections = append(p.Corrections, c)
	}
}

// Correction returns the correction with the given name, if the plan declares it.
func (p *Plan) Correction(name string) (_ Correction, declared bool) {
	for _, c := range p.Corrections {
		if c.Name == name {
			return c, true
		}
	}
	return Correction{}, false
}

// UnderInitialSemantics is Compile for a store that keeps semantics version 1.
func (p *Plan) UnderInitialSemantics(store Stored) (_ *Plan, err error) {
	choices := p.Choices
	choices.InitialSemantics = true
	if c, declared := p.Correction(Retractions); declared {
		if choices.NonRetracting, err = c.Affects(store); err != nil {
			return nil, err
		}
	}
	return p.Compile(choices)
}
