package plan

import (
	"context"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// ExternalState is a state whose rows are copied to an external store for other programs to read. The pipeline reads the
// local rows. It is not part of Plan.Text, because no result depends on it.
type ExternalState struct {
	Schema state.Schema // of a state of the plan that isn't Mergeable
	// Describe names the place in one line, without addresses and secrets.
	Describe string
	// Expires: rows of windows in time whose retention has ended go outside, too. Otherwise they stay there.
	Expires bool
	// Open returns the table for one run. It does no I/O.
	Open func(env Env) (sink.Table, error)
	// Check asks the store how it is; nil: it can't be checked.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
}

// ExternalStore has the methods of engine.Outside.
type ExternalStore interface {
	Describe(s state.Schema) (string, error)
	Expires() bool
	Open(pipeline string, s state.Schema, env Env) (sink.Table, error)
}

// NewExternalState binds an external store to one state of a pipeline.
func NewExternalState(pipeline string, s state.Schema, to ExternalStore) (*ExternalState, error) {
	text, err := to.Describe(s)
	if err != nil {
		return nil, err
	}
	o := &ExternalState{
		Schema: s, Describe: text, Expires: to.Expires(),
		Open: func(env Env) (sink.Table, error) { return to.Open(pipeline, s, env) },
	}
	type checker interface {
		Check(ctx context.Context, s state.Schema, env doctor.Env) []doctor.Finding
	}
	if c, ok := to.(checker); ok {
		o.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding { return c.Check(ctx, s, env) }
	}
	return o, nil
}

// Line describes it for people.
func (o *ExternalState) Line() string {
	return "state " + o.Schema.Name + ": also in " + o.Describe + "; ranges are made durable before changes leave, batches commit one by one"
}

// Written returns the schema of a state that the pipeline's own steps write, and has its batches write rows instead of merge operands, as a state
// outside takes them; nil if there is none of that name.
func (p *Plan) Written(name string) *state.Schema {
	for _, e := range p.Exchanges {
		for _, st := range []*State{e.OwnState(), e.OutputState()} {
			if st != nil && st.Schema.Name == name {
				st.NeedWholeRows()
				return &st.Schema
			}
		}
	}
	for _, q := range p.Persists {
		if q.Schema.Name == name {
			return &q.Schema
		}
	}
	return nil
}
