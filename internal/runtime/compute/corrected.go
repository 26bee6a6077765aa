package compute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// A correction can change the result of a batch that an older release recorded and did not commit. Some sinks may hold
// the old output already. The batch therefore keeps its recorded sink chains: a sink that holds it is skipped, and the
// others receive the new rows under the same chain.

// Copy returns a record with the same content.
func (r *Record) Copy() *Record {
	return &Record{
		Entry: r.Clone(), Foreign: r.Foreign, Corrections: r.Corrections, PredatesOperators: r.PredatesOperators, DeliveredTo: r.DeliveredTo,
	}
}

// Inherit notes in the record that corrections have changed an earlier batch, and with it the input of this one.
func (r *Record) Inherit(corrections []string) { r.Corrected = union(r.Corrected, corrections) }

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// possibleCorrections names the corrections that could explain a difference from the batch's record.
func (r *Result) possibleCorrections() []string {
	was := r.Job.Record
	if was == nil {
		return nil
	}
	own := was.Corrections
	if r.Counts.Rejected >= was.Counts.Rejected {
		own = slices.DeleteFunc(slices.Clone(own), func(name string) bool { return name == plan.ReadableInput })
	}
	return union(was.Corrected, own)
}

// AcceptAsCorrected marks a result that differs from the batch's record as corrected. It reports false, and changes
// nothing, if no correction can explain the difference.
func (r *Result) AcceptAsCorrected() bool {
	names := r.possibleCorrections()
	if len(names) > 0 {
		r.Corrected, r.Corrections = true, names
	}
	return len(names) > 0
}

// isCorrectedAndDeliveredTo reports whether the store must note the batch for a sink even if it now has no rows for it.
func (r *Result) isCorrectedAndDeliveredTo(sink string) bool {
	return len(r.possibleCorrections()) > 0 && slices.Contains(r.Job.Record.DeliveredTo, sink)
}

// adoptSinkChain returns the chain to use for the batch's output to a sink.
func (r *Result) adoptSinkChain(sink string, computed uint64) uint64 {
	if r.Job.Record == nil {
		return computed
	}
	for _, recorded := range r.Job.Record.Sinks {
		if recorded.Sink == sink && recorded.Chain != computed && r.AcceptAsCorrected() {
			return recorded.Chain
		}
	}
	return computed
}
