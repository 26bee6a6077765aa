package compute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// From semantics version 3, a ledger entry has digests only of what a user can observe, so the layout of an operator's
// own rows can change. Earlier entries also cover those rows. If the operator has been replaced since, a batch cannot
// reproduce these digests, nor the order of its output to sinks. It then adopts both from its record, which keeps the
// ledger's chain and the progress of the sinks valid.

// PrivateStates returns the names of the states that only the plan's operators read.
func PrivateStates(p *plan.Plan) map[string]bool {
	private := map[string]bool{TimersState: true, cutoffsState: true}
	for _, e := range p.Exchanges {
		for _, st := range e.Private() {
			private[st.Schema.Name] = true
		}
	}
	return private
}

// VisibleStates returns the names of the plan's other states.
func VisibleStates(p *plan.Plan) map[string]bool {
	visible, private := map[string]bool{}, PrivateStates(p)
	for _, s := range SchemasOf(p) {
		visible[s.Name] = !private[s.Name]
	}
	return visible
}

// Adopts reports whether the batch takes the digests of private states and sinks from its record.
func (j *Job) Adopts() bool { return j.Record != nil && j.Record.PredatesOperators }

// stateDigests returns the digests of a result for its ledger entry, sorted by state.
func (p *Program) stateDigests(res *Result) (all []txstate.StateDigest) {
	j := res.Job
	computesPrivate := j.Legacy().DigestsPrivateStates && !j.Adopts()
	for _, s := range res.Sets {
		if computesPrivate || p.visible[s.State] {
			all = append(all, txstate.StateDigest{State: s.State, Writes: s.Writes, Digest: s.Digest})
		}
	}
	if j.Adopts() {
		for _, s := range j.Record.States {
			if !p.visible[s.State] { // the replaced operator may have had other states than the new one
				all = append(all, s)
			}
		}
	} else {
		all = append(all, res.maps...)
	}
	slices.SortFunc(all, byDigestedState)
	return all
}

// adoptedSink returns the recorded digest of a sink's output, if the batch adopts one or the sink has kept it.
func (j *Job) adoptedSink(name string) (_ txstate.SinkDigest, ok bool) {
	if j.Record == nil {
		return txstate.SinkDigest{}, false
	}
	for _, s := range j.Record.Sinks {
		if s.Sink == name && (s.Kept || j.Adopts()) {
			return s, true
		}
	}
	return txstate.SinkDigest{}, false
}

// KeepsOutput reports whether an operator has let a sink keep the output of an earlier attempt of a batch.
func KeepsOutput(e *txstate.Entry) bool {
	return slices.ContainsFunc(e.Sinks, func(s txstate.SinkDigest) bool { return s.Kept })
}
