package exec

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// checkStep seeds the random numbers that select the batches to check and shuffle their schedule.
const checkStep = "check determinism"

// checks reports whether a batch is computed twice. It depends on the seed and txid only, so a retry is checked too.
func (e *env) checks(b *batch.Batch) bool {
	return e.cfg.Check > 0 && b.Rand(checkStep, batch.Partition{}, int64(b.Txid)).Float64() < e.cfg.Check
}

// check computes a batch again under a different schedule, and compares input, event times, rejected rows and every
// write with the first result. Nothing of either has been written.
func (x *Executor) check(ctx context.Context, first *result, prior past) error {
	s, j := x.stages.shuffled(first.job.Batch), *first.job
	j.peeks = nil
	defer x.remote.again(&j)()
	var second *result
	read, err := s.sourceStage(ctx, &j, prior.times)
	if err == nil {
		second, err = s.stateStage(ctx, &j, prior, read)
	}
	if err != nil {
		return failedAgain(err)
	}
	for i, r := range j.Ranges {
		if a, b := first.tasks[i].Input, second.tasks[i].Input; a != b {
			return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "check",
				fmt.Errorf("[%d,%d) held %d records with digest %016x when it was read first, and %d with digest %016x a moment later",
					r.Start, r.End, a.Records, a.Digest, b.Records, b.Digest),
				"find out what modifies records that have already been read").At(r.Partition, r.Start)
		}
	}
	if !equalResults(first, second) {
		if j.run != nil { // the deltas that would explain it are on the slots
			return disagreement("check")
		}
		return (&comparison{stages: s, before: prior.times, first: first, second: second}).explain(ctx)
	}
	if x.cfg.OnChecked != nil {
		x.cfg.OnChecked(j.Txid)
	}
	return nil
}

// shuffled returns stages that share as little with s as possible. They have new tasks and a different degree of
// parallelism, start ranges and shards in a different order, and get their records in different chunks.
func (s *stages) shuffled(b *batch.Batch) *stages {
	procs := max(4, 2*s.procs, 2*runtime.GOMAXPROCS(0))
	serial := s.procs > 1 && b.Rand(checkStep, batch.Partition{}, batch.NoOffset).IntN(2) == 0
	if serial {
		procs = 1
	}
	other := newStages(s.env, recut{s.input, b}, new(exchange.Memory), procs)
	other.serial, other.sourceSlots = serial, make([]slots, len(s.plan.Sources))
	other.notices = nil
	other.order = func(n int) []int {
		order := make([]int, n)
		for i := range order {
			order[i] = i
		}
		// Seeded by the batch and n only, so that the order of calls does not matter.
		r := b.Rand(checkStep, batch.Partition{Number: int32(n)}, batch.NoOffset)
		for i := n - 1; i > 0; i-- {
			j := r.IntN(i + 1)
			order[i], order[j] = order[j], order[i]
		}
		return order
	}
	return other
}

// recut splits each chunk of a reader at a random point.
type recut struct {
	rangeReader
	b *batch.Batch
}

func (e recut) read(ctx context.Context, source int, r batch.Range, yield func(*batch.Chunk) error) error {
	rng := e.b.Rand(checkStep, r.Partition, r.Start)
	return e.rangeReader.read(ctx, source, r, func(c *batch.Chunk) error {
		cut := rng.IntN(len(c.Records) + 1)
		for _, recs := range [][]batch.Record{c.Records[:cut], c.Records[cut:]} {
			if len(recs) == 0 {
				continue
			}
			if err := yield(&batch.Chunk{Records: recs, Fields: c.Fields}); err != nil {
				return err
			}
		}
		return nil
	})
}

// failedAgain is the failure of a second run whose first one succeeded.
func failedAgain(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent {
		return err
	}
	switch e.Code {
	case batch.CodeBadRecord, batch.CodeUserError, batch.CodeOverflow:
		return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, "check",
			fmt.Errorf("computed twice, the batch came to two results: it succeeded, then step %s failed: %w", e.Op, e.Err), notDeterministicRemedy).At(e.Partition, e.Offset)
	}
	return err
}

const notDeterministicRemedy = "fix the function: it may depend only on its arguments, Batch.Time and Batch.Rand, " +
	"not on a clock, random numbers, map order or earlier calls; nothing of this batch was applied"

// equalResults compares two results of a batch whose input was the same.
func equalResults(a, b *result) bool {
	sameTask := func(s, t task) bool {
		return s.EventTime == t.EventTime && rejectedDiffer(s.Rejected, t.Rejected, s.Partition) == nil
	}
	sameSet := func(s, t *state.WriteSet) bool {
		// The digest covers the deltas. The values that they produce must be equal too.
		return s.State == t.State && s.Digest == t.Digest && s.Writes == t.Writes &&
			slices.EqualFunc(s.DropWindows, t.DropWindows, bytes.Equal) &&
			slices.EqualFunc(s.Shards, t.Shards, func(v, w []state.Write) bool { return slices.EqualFunc(v, w, sameWrite) })
	}
	// The digest of dead letters leaves out the text and the target's encoding, so compare their records.
	sameOutput := func(s, t *sink.Output) bool {
		return s == t || s != nil && t != nil && outputDigest(0, s) == outputDigest(0, t)
	}
	return a.counts == b.counts && slices.Equal(a.carry.times.marks, b.carry.times.marks) &&
		slices.EqualFunc(a.sourceTasks(), b.sourceTasks(), sameTask) && slices.EqualFunc(a.sets, b.sets, sameSet) &&
		slices.EqualFunc(a.outputs, b.outputs, sameOutput)
}

func equalWrites(a, b state.Write) bool {
	return a.Op == b.Op && bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value)
}

// sameWrite is equalWrites for two computations of one batch. A later batch may have found a row to be long since the
// first, which then wrote it whole.
func sameWrite(a, b state.Write) bool {
	return equalWrites(a, b) || (a.Op == state.Merge) != (b.Op == state.Merge) && bytes.Equal(a.Key, b.Key)
}
