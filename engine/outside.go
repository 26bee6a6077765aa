package engine

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// Outside is a store in which the rows of a state lie for other programs to read, besides the pipeline's own: sqlstate.Postgres, say. See
// sink.Table for what it must do.
type Outside interface {
	// Describe names the place of a state's rows in one line, without addresses and secrets. The error says why they can't lie there. It contacts
	// nobody.
	Describe(s state.Schema) (string, error)
	// Expires tells whether rows of windows whose retention has ended go there, too. Otherwise they stay.
	Expires() bool
	// Open makes the table of one run. It contacts nobody.
	Open(pipeline string, s state.Schema, env emitter.Env) (sink.Table, error)
}

// WriteThrough keeps the rows of a state in a store outside, too, where they always equal the state at a committed batch: each batch's changes
// are there, whole and once, before it commits. The pipeline and its queries go on reading the local rows. The state is one that Aggregate, Latest or
// PartitionPersist keeps.
//
// As soon as a pipeline has such a state, batches are recorded first and commit one by one, as with To.
func WriteThrough(p *Pipeline, name string, to Outside) {
	if slices.ContainsFunc(p.outside, func(o outsideDef) bool { return o.state == name }) {
		p.errorf("state %s: it lies in two stores outside", name)
		return
	}
	p.outside = append(p.outside, outsideDef{name, to})
}

// outsideDef is a state that is written through.
type outsideDef struct {
	state string
	to    Outside
}

// planOutside completes the plan by the states that are written through.
func (p *Pipeline) planOutside(pl *plan.Plan) (errs []error) {
	before := len(p.errs)
	for _, o := range p.outside {
		schema := pl.Written(o.state)
		if schema == nil {
			p.errorf("WriteThrough: there is no state %q", o.state)
			continue
		}
		out, err := plan.NewOutside(p.name, *schema, o.to)
		if err != nil {
			p.errorf("WriteThrough: %w", err)
			continue
		}
		pl.Outside = append(pl.Outside, out)
		pl.Lines = append(slices.Clip(pl.Lines), out.Line())
	}
	slices.SortFunc(pl.Outside, func(a, b *plan.Outside) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	return p.errs[before:]
}

// PlanOutside binds an external store to one state of a pipeline.
//
// Deprecated: its signature has a type that only this module can use. Use [WriteThrough].
func PlanOutside(pipeline string, s state.Schema, to Outside) (*plan.Outside, error) {
	return plan.NewOutside(pipeline, s, to)
}
