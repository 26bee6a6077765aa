package compute

import "slices"

// A correction can change the result of a batch that an older release recorded and did not commit. Some sinks may hold
// the old output already. The batch therefore keeps its recorded sink chains: a sink that holds it is skipped, and the
// others receive the new rows under the same chain.

// Copy returns a record with the same content.
func (r *Record) Copy() *Record {
	return &Record{Entry: r.Clone(), Foreign: r.Foreign, Corrections: r.Corrections, HeldBy: r.HeldBy}
}

// MayBeCorrected reports whether a correction may change the batch's result. r may be nil.
func (r *Record) MayBeCorrected() bool { return r != nil && len(r.Corrections) > 0 }

// isCorrectedAndHeldBy reports whether the store must note the batch for a sink even if it now has no rows for it.
func (r *Record) isCorrectedAndHeldBy(sink string) bool {
	return r.MayBeCorrected() && slices.Contains(r.HeldBy, sink)
}

// adoptSinkChain returns the chain to use for the batch's output to a sink.
func (r *Result) adoptSinkChain(sink string, computed uint64) uint64 {
	if !r.Job.Record.MayBeCorrected() {
		return computed
	}
	for _, recorded := range r.Job.Record.Sinks {
		if recorded.Sink == sink && recorded.Chain != computed {
			r.Corrected = true
			return recorded.Chain
		}
	}
	return computed
}
