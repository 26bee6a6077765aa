package compute

import "slices"

// A batch that an earlier release has recorded and not committed is finished under today's rules, which can change its
// result. Some sinks may hold the old output already. The batch therefore keeps its recorded sink chains: a sink that
// holds it is skipped, and the others receive the new rows under the same chain. Its ledger entry has Corrected, so that
// a replay keeps those chains too.

// Copy returns a record with the same content.
func (r *Record) Copy() *Record {
	return &Record{
		Entry: r.Clone(), Foreign: r.Foreign, Earlier: r.Earlier, Incomparable: r.Incomparable,
		HasUnorderedColumns: r.HasUnorderedColumns, DeliveredTo: r.DeliveredTo,
	}
}

// IsCorrected reports whether the batch keeps the sink chains that an earlier release has recorded.
func (j *Job) IsCorrected() bool { return j.Record != nil && len(j.Record.Corrected) > 0 }

// notesEmptyOutput reports whether a corrected batch counts for a sink although it has no rows for it. That is so if the
// sink already has the batch. A replay finds such a sink in the ledger entry, with no records.
func (j *Job) notesEmptyOutput(sink string) bool {
	recorded, ok := j.recordedSink(sink)
	return ok && j.IsCorrected() && (recorded.Records == 0 || slices.Contains(j.Record.DeliveredTo, sink))
}

// adoptSinkChain returns the chain to use for the batch's output to a sink.
func (r *Result) adoptSinkChain(sink string, computed uint64) uint64 {
	recorded, ok := r.Job.recordedSink(sink)
	if !ok || !r.Job.IsCorrected() || recorded.Chain == computed {
		return computed
	}
	r.adoptedChains = append(r.adoptedChains, sink)
	return recorded.Chain
}

// HasOtherDigest reports whether the digests show that a corrected batch has other output for a sink than was recorded.
func (r *Result) HasOtherDigest(sink string) bool {
	return slices.Contains(r.adoptedChains, sink) && !r.Job.Record.Incomparable
}
