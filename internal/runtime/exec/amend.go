package exec

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// A batch whose rows a database refuses is amended before it commits (ADR 0020): it is computed again with the refusals
// as an input, recorded again, and offered again.
//
// Invariant: no target commits a batch that differs from its durable record.

// refusedRows is the error of a delivery in which a target has refused rows. No target has committed anything in it.
type refusedRows struct {
	target string
	rows   []txstate.Refusal
}

func (e *refusedRows) Error() string {
	return fmt.Sprintf("%s refuses %d rows: %s", e.target, len(e.rows), e.rows[0].Cause)
}

const remedyRefused = "change the table so that it accepts the row and start again, " +
	"or set on_bad_record: skip or dead_letter"

func refusedError(op, cause string) error {
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, op, errors.New(cause), remedyRefused)
}

// firstSearch is how many refusals the first search of a batch looks for. Each further search doubles the total, so a
// batch far over the dead-letter limit fails early and no batch needs many searches.
const firstSearch = 1024

// tolerant reports whether any row can be rejected without stopping the pipeline.
func (p *program) tolerant() bool {
	return slices.ContainsFunc(p.plan.Sources, func(s *plan.Source) bool { return s.OnBad != plan.Stop })
}

// screens reports whether the target's refusals follow the policy for bad records. A refused dead letter has nowhere
// to go and stops the pipeline.
func (t *target) screens() bool {
	_, ok := t.Sink.(sink.Screener)
	return ok && t.name != plan.DeadLettersSink
}

// mayAmend reports whether a batch of this run can be amended.
func (c *committer) mayAmend() bool {
	return c.tolerant() && (slices.ContainsFunc(c.sinks, (*target).screens) ||
		slices.ContainsFunc(c.outside, func(t *table) bool { return t.screens() }))
}

// prepare prepares a delivery, or returns a *refusedRows.
func (c *committer) prepare(ctx context.Context, d delivery, j *job) error {
	d.claimed = false // unless the call succeeds
	var found []sink.Refusal
	var err error
	switch {
	case !d.screens():
		err = d.Prepare(ctx, d.out)
	case c.tolerant():
		found, err = d.Sink.(sink.Screener).Screen(ctx, d.out, max(firstSearch, len(j.refusals())))
	default:
		found, err = d.Sink.(sink.Screener).Screen(ctx, d.out, 1)
	}
	if err != nil {
		return sinkError(d.name, err)
	}
	if d.claimed = true; len(found) == 0 {
		return nil
	}
	rows := d.identify(found, byOutlet(j.refusals()))
	if len(rows) != len(found) {
		return sinkError(d.name, batch.NewError(batch.Permanent, batch.CodeUserError, "",
			errors.New("its refusals are not ascending positions in the batch"), "fix the sink's method Screen"))
	}
	return &refusedRows{target: d.name, rows: rows}
}

// identify converts positions in a delivery's output to the ledger's form. earlier holds the refusals that the output
// already lacks.
func (d delivery) identify(found []sink.Refusal, earlier map[outlet][]txstate.Refusal) (rows []txstate.Refusal) {
	first := 0 // the position of the part's first record
	for _, part := range d.out.Parts {
		missing, skipped := earlier[outlet{d.name, part.Partition}], 0
		for last := -1; len(found) > 0; found = found[1:] {
			i := found[0].Index - first
			if i <= last || i >= len(part.Records) {
				break
			}
			last = i
			r, row := &part.Records[i], txstate.Refusal{Cause: deadletter.ShortCause(found[0].Cause)}
			if d.table != nil {
				row.State, row.Key, row.Value = d.table.of.Schema.Name, string(r.Key), string(r.Value)
			} else {
				for skipped < len(missing) && missing[skipped].Index <= int64(i+skipped) {
					skipped++
				}
				row.Sink, row.Task, row.Index, row.Digest = d.name, part.Partition, int64(i+skipped), recordDigest(r)
			}
			rows = append(rows, row)
		}
		first += len(part.Records)
	}
	return rows
}

// commitDelivered commits one batch that has targets. It amends the batch until they accept it.
func (x *Executor) commitDelivered(ctx context.Context, f *flight) error {
	c := x.committer
	head, _ := x.line.state()
	err := c.rebase(ctx, f, head.carry)
	for err == nil {
		err = x.commit(ctx, []*flight{f})
		refused, ok := errors.AsType[*refusedRows](err)
		if !ok {
			break
		}
		err = x.amend(ctx, f, head, refused)
	}
	return c.adviseAbandon(err, f.job.Txid)
}

// amend replaces the result and the record of the batch that is committing with ones that reject the refused rows.
func (x *Executor) amend(ctx context.Context, f *flight, head head, refused *refusedRows) error {
	was := f.result
	j := *was.job
	j.record, j.amending, j.peeks = &record{Entry: *x.entryOf(was)}, true, nil
	j.record.Refusals = mergeRefusals(j.record.Refusals, refused.rows)
	res, err := x.recompute(ctx, &j, head.carry)
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code == batch.CodeBadRecord {
		stop := *e
		stop.Remedy = remedyRefused
		return &stop
	}
	if err != nil {
		return err
	}
	// Later batches have read the first result, so nothing but the fate of the refused rows may differ.
	if !slices.Equal(resultDigests(was), resultDigests(res)) ||
		res.counts.Rejected != was.counts.Rejected+int64(len(refused.rows)) {
		return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, "commit",
			fmt.Errorf("the batch was computed again because %w, and the result differs", refused), notDeterministicRemedy)
	}
	if err := x.committer.reopenLetters(ctx, head, res, refused); err != nil {
		return err
	}
	if err := x.committer.record(ctx, res, f.took); err != nil {
		return err
	}
	x.log.Debug("the batch is amended, because rows were refused", "txid", uint64(j.Txid),
		"destination", refused.target, "rows", len(refused.rows), "first", refused.rows[0].Cause)
	x.stages.recycle(was.tasks)
	res.carry.amendments++
	f.result = res
	return nil
}

// recompute computes the batch after the last committed one. It has its own slots, so that it does not wait for later
// batches.
func (x *Executor) recompute(ctx context.Context, j *job, before carry) (res *result, err error) {
	if limit := x.plan.Batch.Timeout; limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	defer x.remote.again(j)()
	s := newStages(x.env, x.stages.input, new(exchange.Memory), x.stages.procs)
	s.sourceSlots = x.stages.sourceSlots // the user's limit covers all batches
	whole(func() {
		var read sourceOutput
		if read, err = s.sourceStage(ctx, j, before.times); err == nil {
			res, err = s.stateStage(ctx, j, past{carry: before}, read)
		}
	})
	if err == nil {
		res.changes, err = x.externalChanges(res)
	}
	return res, err
}

// bookkeeping reports whether a state is one of the engine's own that refusals change.
func bookkeeping(name string) bool {
	return name == RejectedState || name == rejectedAgesState || name == SinksState || name == DeadState
}

// resultDigests returns the digests that do not depend on refusals.
func resultDigests(res *result) []txstate.StateDigest {
	return slices.DeleteFunc(res.stateDigests(), func(d txstate.StateDigest) bool { return bookkeeping(d.State) })
}

// reopenLetters makes sure that the dead-letter target can still take the letters of an amended batch. It commits last,
// so it holds the batch only if the refusing database has lost a commit or an earlier release delivered the batch.
func (c *committer) reopenLetters(ctx context.Context, head head, res *result, refused *refusedRows) error {
	for i, t := range c.sinks {
		out := res.outputs[i]
		if t.name != plan.DeadLettersSink || out == nil {
			continue
		}
		if !t.claimed {
			if err := t.claim(ctx, c.epoch); err != nil {
				return err
			}
		}
		switch {
		case t.progress.Txid != out.Txid || t.progress.Chain == out.Chain:
		case t.repeats():
			t.recall(head.given[i], c.epoch)
			t.claimed = false
		default:
			return sinkError(refused.target, batch.NewError(batch.Permanent, batch.CodeBadRecord, "",
				fmt.Errorf("%s; the batch's dead letters are already published, so none can be added", refused.rows[0].Cause),
				"change the table so that it accepts the batch, and start again"))
		}
	}
	return nil
}

// rebase corrects the bookkeeping of a batch that was computed before an earlier one was amended.
func (c *committer) rebase(ctx context.Context, f *flight, committed carry) error {
	if f.result.carry.amendments == committed.amendments {
		return nil
	}
	res := *f.result
	res.carry.amendments, res.overlays = committed.amendments, maps.Clone(res.overlays) // later batches read the original
	res.sets = slices.DeleteFunc(slices.Clone(res.sets), func(s *state.WriteSet) bool { return bookkeeping(s.State) })
	out := &stateOutput{tasks: res.tasks, writes: res.writes}
	if err := c.expireRejected(ctx, res.job, past{carry: committed}, out); err != nil {
		return err
	}
	res.writes = out.writes
	c.assembleRejected(&res, out.expiredRejected)
	if err := c.assembleTally(&res, committed.tally); err != nil {
		return err
	}
	if err := c.assembleSinks(&res, committed.given); err != nil {
		return err
	}
	slices.SortFunc(res.sets, func(a, b *state.WriteSet) int { return strings.Compare(a.State, b.State) })
	f.result = &res
	return c.record(ctx, &res, f.took)
}

// matchesRecord reports whether a batch that another build or plan text recorded has the recorded result.
//
// If batches can be amended, the record may predate the amendment of an earlier batch. The chains of the sinks that an
// amendment changes are then left to those sinks, which compare them with their own progress.
func (c *committer) matchesRecord(res *result) bool {
	want, got := res.job.record.Clone(), c.entryOf(res)
	if !c.mayAmend() {
		return want.Counts == got.Counts && slices.Equal(want.States, got.States)
	}
	for _, e := range []*txstate.Entry{&want, got} {
		e.States = slices.DeleteFunc(e.States, func(d txstate.StateDigest) bool {
			return bookkeeping(d.State) && (d.State != RejectedState || c.plan.RejectedRetention > 0)
		})
		for i, s := range e.Sinks {
			amended := func(t *target) bool { return t.name == s.Sink && t.screens() }
			if s.Sink == plan.DeadLettersSink || slices.ContainsFunc(c.sinks, amended) {
				e.Sinks[i].Chain = 0
			}
		}
	}
	return want.Counts == got.Counts && slices.Equal(want.States, got.States) && slices.Equal(want.Sinks, got.Sinks)
}
