package plan

import "github.com/tridentd/tridentd/state"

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
