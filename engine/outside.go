package engine

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// Outside is an external store, such as sqlstate.Postgres, that holds a copy of a state's rows for other programs to
// read. sink.Table states its contract.
type Outside interface {
	// Describe returns a one-line description of where the state's rows go, without addresses or secrets, or an error
	// if the store cannot hold them. It does no I/O.
	Describe(s state.Schema) (string, error)
	// Expires reports whether rows are deleted from the external store when their window's retention ends.
	Expires() bool
	// Open returns the table for one run. It does no I/O.
	Open(pipeline string, s state.Schema, env emitter.Env) (sink.Table, error)
}

// WriteThrough copies the rows of a state to an external store. Each batch's changes are written there atomically and
// exactly once, before the batch commits locally. The pipeline and its queries still read the local rows. The state
// must be one of Aggregate, Latest, UpdateByKey or PartitionPersist.
//
// As with [To], the pipeline then records each batch first and commits batches one by one.
func WriteThrough(p *Pipeline, name string, to Outside) {
	if slices.ContainsFunc(p.outside, func(o outsideDef) bool { return o.state == name }) {
		p.errorf("state %s: it has two external stores", name)
		return
	}
	p.ownOutput.Add(p.name, name, to)
	p.noteTarget("state "+name, to)
	p.noteWriter("state "+name, to, name)
	p.outside = append(p.outside, outsideDef{name, to})
}

// outsideDef is a state that is written through.
type outsideDef struct {
	state string
	to    Outside
}

// planOutside adds the external states to the plan.
func (p *Pipeline) planOutside(pl *plan.Plan) (errs []error) {
	before := len(p.errs)
	for _, o := range p.outside {
		schema := pl.Written(o.state)
		if schema == nil {
			p.errorf("WriteThrough: there is no state %q", o.state)
			continue
		}
		out, err := plan.NewExternalState(p.name, *schema, o.to)
		if err != nil {
			p.errorf("WriteThrough: %w", err)
			continue
		}
		pl.ExternalStates = append(pl.ExternalStates, out)
		pl.Lines = append(slices.Clip(pl.Lines), out.Line())
	}
	slices.SortFunc(pl.ExternalStates, func(a, b *plan.ExternalState) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	return p.errs[before:]
}
