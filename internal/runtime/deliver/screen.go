package deliver

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/txstate"
)

// RefusedError is the error of a delivery in which a target has refused rows. Only at-least-once targets have
// received anything in it.
type RefusedError struct {
	Target string
	Rows   []txstate.Refusal
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s refuses %d rows: %s", e.Target, len(e.Rows), e.Rows[0].Cause)
}

var errBadRefusals = batch.NewError(batch.Permanent, batch.CodeUserError, "",
	errors.New("its refusals are not ascending positions in the batch"), "fix the sink's method Screen")

// firstSearch is how many refusals the first search of a batch looks for. Each further search doubles the total, so a
// batch far over the dead-letter limit fails early and no batch needs many searches.
const firstSearch = 1024

// tolerant reports whether any row can be rejected without stopping the pipeline.
func tolerant(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Sources, func(s *plan.Source) bool { return s.OnBad != plan.Stop })
}

// screens reports whether the target's refusals follow the policy for bad records. A refused dead letter has nowhere
// to go and stops the pipeline.
func (t *target) screens() bool {
	_, ok := t.Sink.(sink.Screener)
	if r, repeats := t.Sink.(*sink.Repeating); repeats {
		ok = r.Screens() || t.skips()
	}
	return ok && t.name != plan.DeadLettersSink
}

// MayAmend reports whether a batch of this run can be amended.
func (c *Targets) MayAmend() bool {
	return tolerant(c.cfg.Plan) && (slices.ContainsFunc(c.sinks, (*target).screens) ||
		slices.ContainsFunc(c.outside, func(t *table) bool { return t.screens() }))
}

// refusal returns the *RefusedError for the rows that the target has refused.
func (d delivery) refusal(found []sink.Refusal, j *compute.Job) (err error) {
	if d.correction != nil {
		d.out = d.correction.computed
		if found, err = d.correction.inComputed(found); err != nil {
			return d.blame(err)
		}
	}
	rows := d.identify(found, compute.ByOutlet(j.Refusals()))
	if err := d.out.Err(); err != nil {
		return d.blame(err)
	}
	if len(rows) != len(found) {
		return d.blame(errBadRefusals)
	}
	return &RefusedError{Target: d.name, Rows: rows}
}

// identify converts positions in a delivery's output to the ledger's form. earlier holds the refusals that the output
// already lacks.
func (d delivery) identify(found []sink.Refusal, earlier map[compute.Outlet][]txstate.Refusal) (rows []txstate.Refusal) {
	var task batch.Partition
	first := 0  // the position of the piece's first record
	before := 0 // how many records of its task precede that record
	skipped := 0
	for part := range d.out.Pieces() {
		if len(found) == 0 {
			break
		}
		if part.Partition != task {
			task = part.Partition
			before = 0
			skipped = 0
		}
		missing := earlier[compute.Outlet{Sink: d.name, Task: task}]
		for last := -1; len(found) > 0; found = found[1:] {
			i := found[0].Index - first
			if i <= last || i >= len(part.Records) {
				break
			}
			last = i
			r, row := &part.Records[i], txstate.Refusal{Cause: deadletter.ShortCause(found[0].Cause)}
			if d.table != nil {
				row.State = d.table.of.Schema.Name
				row.Key = string(r.Key)
				row.Value = string(r.Value)
			} else {
				for skipped < len(missing) && missing[skipped].Index <= int64(before+i+skipped) {
					skipped++
				}
				row.Sink = d.name
				row.Task = task
				row.Index = int64(before + i + skipped)
				row.Digest = compute.RecordDigest(r)
			}
			rows = append(rows, row)
		}
		first, before = first+len(part.Records), before+len(part.Records)
	}
	return rows
}

// ReopenLetters makes sure that the dead-letter target can still take the letters of an amended batch. That target
// commits last, so it normally does not hold the batch yet. It can hold it if the database that refused a row has lost
// a commit, or if an earlier release delivered the batch.
func (c *Targets) ReopenLetters(ctx context.Context, head compute.Head, res *compute.Result, refused *RefusedError) error {
	for i, t := range c.sinks {
		out := res.Outputs[i]
		if t.name != plan.DeadLettersSink || out == nil {
			continue
		}
		if !t.claimed {
			if err := t.claim(ctx, c.epoch); err != nil {
				return err
			}
		}
		switch {
		case t.progress.Txid != out.Txid || t.progress.Chain == out.Chain && !res.Job.IsCorrected():
		case t.repeats():
			t.recall(head.Given[i], c.epoch)
			t.claimed = false
		default:
			refusing := target{name: refused.Target, external: refused.Rows[0].State != ""}
			return refusing.blame(batch.NewError(batch.Permanent, batch.CodeBadRecord, "",
				fmt.Errorf("%s; the batch's dead letters are already published, so none can be added", refused.Rows[0].Cause),
				"change the table so that it accepts the batch, and start again"))
		}
	}
	return nil
}

// withoutRefused returns the changes of an external state as its table receives them. A row that the table has refused
// is deleted instead, so that readers never see an outdated value. A refused deletion is left out. A table that
// would lose other data with the row fails instead of refusing it.
func withoutRefused(out *sink.Output, state string, j *compute.Job) (*sink.Output, error) {
	type change struct {
		key     string
		deletes bool
	}
	refused := map[change]bool{}
	for _, r := range j.Refusals() {
		if r.State == state {
			refused[change{r.Key, r.Value == ""}] = true
		}
	}
	if len(refused) == 0 {
		return out, nil
	}
	return withRecords(*out, func(yield func(sink.Part) bool) error {
		return sourceOf(out)(func(part sink.Part) bool {
			records := make([]sink.Record, 0, len(part.Records))
			for _, r := range part.Records {
				if refused[change{string(r.Key), false}] {
					r.Value = nil
				}
				if r.Value != nil || !refused[change{string(r.Key), true}] {
					records = append(records, r)
				}
			}
			return yield(sink.Part{Partition: part.Partition, Records: records})
		})
	}, derivedBytes(j.Space), j.Space)
}
