package compute

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// A batch is computed under the semantics version of its ledger entry, or under that of its plan if it has none yet.
// This file holds what the executor does differently for older versions.

// Semantics is the version of new batches.
func (p *Program) Semantics() txstate.Semantics {
	if p.plan.Choices.InitialSemantics {
		return txstate.SemanticsInitial
	}
	return txstate.CurrentSemantics
}

// Legacy returns the old behaviours that the job reproduces.
func (j *Job) Legacy() plan.Legacy { return plan.LegacyOf(j.Semantics) }

// nullLeadingEmpties reproduces a fault of the initial semantics in one task's output for a sink: empty keys, values
// and header values are null until the first one that is not empty. It reports whether all of them were empty.
func nullLeadingEmpties(records []sink.Record) (all bool) {
	nulled := func(b *[]byte) bool {
		if len(*b) == 0 {
			*b = nil
		}
		return *b == nil
	}
	for i := range records {
		r := &records[i]
		if !nulled(&r.Key) || !nulled(&r.Value) {
			return false
		}
		for k := range r.Headers {
			if !nulled(&r.Headers[k].Value) {
				return false
			}
		}
	}
	return true
}

// CheckSemantics refuses an entry that a later release recorded under rules that this build does not know.
func CheckSemantics(e *txstate.Entry) error {
	if e.Semantics <= txstate.CurrentSemantics {
		return nil
	}
	err := batch.NewError(batch.Permanent, batch.CodeStoreForeign, "open",
		fmt.Errorf("it was recorded under semantics version %d, and this build knows versions up to %d",
			e.Semantics, txstate.CurrentSemantics),
		"use the release that wrote it, or a later one")
	err.Txid = e.Txid
	return err
}

// A digest that covers text cannot be recomputed once that text has been reworded. If the batch still rejects as many
// rows of each kind as its record says, it takes the recorded digest instead. That keeps the ledger's chain, and the
// progress that a dead-letter target may already hold, valid.

func (r *Result) rejectsAsRecorded() bool {
	if !r.Job.Legacy().DigestsCauses || r.Job.Record == nil {
		return false
	}
	was := r.Job.Record.Counts
	was.Filtered = r.Counts.Filtered // not counted by every version
	return was == r.Counts
}

// adoptRejectedDigest returns the digest to use for the batch's writes to _rejected.
func (r *Result) adoptRejectedDigest(computed uint64) uint64 {
	if !r.rejectsAsRecorded() {
		return computed
	}
	states := r.Job.Record.States
	i := slices.IndexFunc(states, func(s txstate.StateDigest) bool { return s.State == RejectedState })
	if i < 0 || states[i].Digest == computed {
		return computed
	}
	r.Reworded = true
	return states[i].Digest
}

// adoptLettersChain returns the chain to use for the batch's dead letters.
func (r *Result) adoptLettersChain(name string, computed uint64) uint64 {
	if !r.rejectsAsRecorded() {
		return computed
	}
	sinks := r.Job.Record.Sinks
	i := slices.IndexFunc(sinks, func(s txstate.SinkDigest) bool { return s.Sink == name })
	if i < 0 || sinks[i].Chain == computed {
		return computed
	}
	r.Reworded = true
	return sinks[i].Chain
}
