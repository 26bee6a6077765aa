package plan

import (
	"context"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// ExternalState is a state whose rows are also written to an external store, such as Redis or PostgreSQL, for other
// programs to read. The pipeline itself reads only the local rows.
type ExternalState struct {
	// Schema is that of a state of the plan, which must not be Mergeable.
	Schema state.Schema
	// Describe names the destination in one line, without addresses and secrets.
	Describe string
	// Expires says that the rows of a time window are deleted from the external store too when their retention ends.
	// Otherwise they stay there.
	Expires bool
	// Open returns the table for one run. It does no I/O.
	Open func(env Env) (sink.Table, error)
	// Check checks the store for the command doctor. It may be nil.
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

// Line returns the state's line for Plan.Lines.
func (o *ExternalState) Line() string {
	return "state " + o.Schema.Name + ": also in " + o.Describe +
		"; ranges are made durable before changes leave, batches commit one by one"
}

// Written prepares the named state for an ExternalState, which needs complete rows instead of merge operands, and
// returns its schema. It returns nil if the pipeline's own steps write no such state.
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
