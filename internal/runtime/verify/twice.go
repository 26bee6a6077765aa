package verify

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/verify/purity"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// Twice computes a batch again under a different schedule, and compares input, event times, rejected rows and every
// write with the first result. Neither result has been written yet. j is a copy of the first result's job.
func Twice(ctx context.Context, p *plan.Plan, s *compute.Stages, j *compute.Job, prior compute.Past, first *compute.Result) error {
	culprit := func() *purity.Finding { return findFunction(ctx, p, s, j, prior) }
	second, err := s.Shuffled(j.Batch).Compute(ctx, j, prior)
	if err != nil {
		return failedAgain(err, culprit)
	}
	for i, r := range j.Ranges {
		if a, b := first.Tasks[i].Input, second.Tasks[i].Input; a != b {
			return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "check",
				fmt.Errorf("[%d,%d) held %d records with digest %016x when it was read first, and %d with digest %016x a moment later",
					r.Start, r.End, a.Records, a.Digest, b.Records, b.Digest),
				"find out what modifies records that have already been read").At(r.Partition, r.Start)
		}
	}
	switch equal := equalResults(first, second); {
	case first.Job.Space.Err() != nil || j.Space.Err() != nil:
		return cmp.Or(first.Job.Space.Err(), j.Space.Err())
	case equal:
		return nil
	}
	c := &comparison{plan: p, first: first, second: second}
	spilled := first.Spilled() || second.Spilled()
	if !spilled && j.Runner == nil {
		return c.find().asError(culprit())
	}
	// The deltas that would explain the difference are on disk or in other processes.
	if d := c.output(); d != nil {
		return cmp.Or(first.Job.Space.Err(), j.Space.Err(), d.asError(culprit()))
	}
	if f := culprit(); f != nil {
		return (&finding{offset: batch.NoOffset}).asError(f)
	}
	if spilled {
		return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, "check",
			errors.New("computed twice, the batch came to two results"),
			NotDeterministicRemedy+"; to find the function, raise memory_limit until the batch fits in memory")
	}
	return Disagreement("check")
}

// findFunction computes a batch again, until a function gives two results for one input. It returns nil if none does.
func findFunction(
	ctx context.Context, p *plan.Plan, s *compute.Stages, j *compute.Job, prior compute.Past,
) *purity.Finding {
	if !p.Probes.IsInstalled() || j.Runner != nil {
		return nil
	}
	var calls purity.Comparer
	defer p.Probes.Observe(&calls)()
	for calls.NextRun() && ctx.Err() == nil {
		s.Shuffled(j.Batch).Compute(ctx, new(*j), prior) //nolint:errcheck // only the calls matter
	}
	f := calls.Finding()
	if f != nil {
		f.Varied = "only the order in which tasks run"
	}
	return f
}

// failedAgain is the failure of a second run whose first one succeeded.
func failedAgain(err error, culprit func() *purity.Finding) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent {
		return err
	}
	switch e.Code {
	case batch.CodeBadRecord, batch.CodeUserError, batch.CodeOverflow:
		if f := culprit(); f != nil {
			what := fmt.Sprintf("it succeeded, then step %s failed: %v", e.Op, e.Err)
			d := finding{what: what, part: e.Partition, offset: e.Offset}
			return d.asError(f)
		}
		return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, "check",
			fmt.Errorf("computed twice, the batch came to two results: it succeeded, then step %s failed: %w", e.Op, e.Err), NotDeterministicRemedy).At(e.Partition, e.Offset)
	}
	return err
}

// NotDeterministicRemedy is the remedy of errors with batch.CodeNotDeterministic.
const NotDeterministicRemedy = "fix the function: it may depend only on its arguments, Batch.Time and Batch.Rand, " +
	"not on a clock, random numbers, map order or earlier calls; nothing of this batch was applied"

// equalResults compares two results of a batch whose input was the same.
func equalResults(a, b *compute.Result) bool {
	spilled := a.Spilled() || b.Spilled() // rejected rows are then compared only as writes and dead letters
	sameTask := func(s, t compute.Task) bool {
		return s.EventTime == t.EventTime && (spilled || rejectedDiffer(s.Rejected, t.Rejected, s.Partition) == nil)
	}
	sameSet := func(s, t *state.WriteSet) bool {
		// The digest covers the deltas. The values that they produce must be equal too.
		return s.State == t.State && s.Digest == t.Digest && s.Writes == t.Writes &&
			slices.EqualFunc(s.DropWindows, t.DropWindows, bytes.Equal) &&
			sameWrites(s, t)
	}
	// The digest of dead letters leaves out the text and the target's encoding, so compare their records.
	sameOutput := func(s, t *sink.Output) bool {
		return s == t || s != nil && t != nil && compute.OutputDigest(s) == compute.OutputDigest(t)
	}
	return a.Counts == b.Counts && slices.Equal(a.Carry.Times.Marks, b.Carry.Times.Marks) &&
		slices.EqualFunc(a.SourceTasks(), b.SourceTasks(), sameTask) && slices.EqualFunc(a.Sets, b.Sets, sameSet) &&
		slices.EqualFunc(a.Outputs, b.Outputs, sameOutput)
}

// sameWrites compares the writes of two sets. A read error counts as a difference, and the caller gets it from
// Job.Space.Err.
func sameWrites(s, t *state.WriteSet) bool {
	if s.Spilled == nil && t.Spilled == nil {
		return slices.EqualFunc(s.Shards, t.Shards, func(v, w []state.Write) bool { return slices.EqualFunc(v, w, sameWrite) })
	}
	next, stop := iter.Pull(writesOf(t))
	defer stop()
	for v := range writesOf(s) {
		if w, ok := next(); !ok || !sameWrite(v, w) {
			return false
		}
	}
	_, more := next()
	return !more
}

func writesOf(s *state.WriteSet) iter.Seq[state.Write] {
	return func(yield func(state.Write) bool) {
		for shard := range s.Shards {
			for piece := range s.Pieces(shard) { //nolint:errcheck // see sameWrites
				for _, w := range piece {
					if !yield(w) {
						return
					}
				}
			}
		}
	}
}

func equalWrites(a, b state.Write) bool {
	return a.Op == b.Op && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value)
}

// sameWrite is like equalWrites, but treats a merge operand and another kind of write to the same key as equal. Between
// two computations of one batch, a later batch may find that a row is long. The first computation has then written the
// whole row, and the second writes an operand.
func sameWrite(a, b state.Write) bool {
	return equalWrites(a, b) || (a.Op == state.Merge) != (b.Op == state.Merge) && bytes.Equal(a.Key, b.Key)
}

// Disagreement is the error for two runs of one batch that have different results.
func Disagreement(op string) error {
	return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, op,
		errors.New("computed twice, the batch came to two results"),
		NotDeterministicRemedy+"; to find the function, run the pipeline in one process with --check-determinism")
}
