package compute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A ledger entry has digests only of what a user can observe, so the layout of an operator's own rows can change.

// PrivateStates returns the names of the states that only the plan's operators read.
func PrivateStates(p *plan.Plan) map[string]bool {
	private := map[string]bool{TimersState: true, cutoffsState: true}
	for _, e := range p.Exchanges {
		for _, st := range e.Private() {
			private[st.Schema.Name] = true
		}
		// Its rows arrive at other times if an earlier version of the pipeline has shown its open windows.
		if rows := e.Rows(); p.InSQL && rows != nil && rows.HidesOpen {
			private[rows.Schema.Name] = true
		}
	}
	return private
}

// visibleStates returns the names of the plan's other states.
func visibleStates(p *plan.Plan) map[string]bool {
	visible, private := map[string]bool{}, PrivateStates(p)
	for _, s := range SchemasOf(p) {
		visible[s.Name] = !private[s.Name]
	}
	return visible
}

// Adopts reports whether the job replays a committed batch whose digests cannot be computed any more. It takes them from
// the record, which keeps the ledger's chain and those of the sinks valid for the batches after it.
func (j *Job) Adopts() bool { return j.Record != nil && j.Record.Incomparable && j.Record.Chain != 0 }

// stateDigests returns the digests of a result for its ledger entry, sorted by state.
func (p *Program) stateDigests(res *Result) (all []txstate.StateDigest) {
	if res.Job.Adopts() {
		return res.Job.Record.States
	}
	for _, s := range res.Sets {
		if p.visible[s.State] {
			all = append(all, txstate.StateDigest{State: s.State, Writes: s.Writes, Digest: s.Digest})
		}
	}
	all = append(all, res.maps...)
	all = append(all, p.recordedPrivate(res.Job)...)
	slices.SortFunc(all, byDigestedState)
	return all
}

// recordedPrivate returns the digests of private states in a job's record, which an earlier release has written. The
// chain covers them, so they are kept.
func (p *Program) recordedPrivate(j *Job) (all []txstate.StateDigest) {
	if j.Record == nil {
		return nil
	}
	for _, s := range j.Record.States {
		if visible, exists := p.visible[s.State]; exists && !visible {
			all = append(all, s)
		}
	}
	return all
}

// adoptedSink returns the recorded digest of a sink's output, if the batch adopts one or the sink has kept it.
func (j *Job) adoptedSink(name string) (_ txstate.SinkDigest, ok bool) {
	s, ok := j.recordedSink(name)
	return s, ok && (s.Kept || j.Adopts())
}

// recordedSink returns the digest of a sink's output in the batch's record, if it has one.
func (j *Job) recordedSink(name string) (_ txstate.SinkDigest, ok bool) {
	if j.Record == nil {
		return txstate.SinkDigest{}, false
	}
	for _, s := range j.Record.Sinks {
		if s.Sink == name {
			return s, true
		}
	}
	return txstate.SinkDigest{}, false
}

// KeepsOutput reports whether an operator has let a sink keep the output of an earlier attempt of a batch.
func KeepsOutput(e *txstate.Entry) bool {
	return slices.ContainsFunc(e.Sinks, func(s txstate.SinkDigest) bool { return s.Kept })
}
