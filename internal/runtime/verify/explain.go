package verify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/state"
)

// comparison locates the first difference between two results of a batch.
type comparison struct {
	plan          *plan.Plan
	stages        *compute.Stages // the stages that computed the second result
	before        *watermark.Times
	first, second *compute.Result
}

// finding is the first thing that differs.
type finding struct {
	what          string // "state counts", "rejected rows", …
	key           string
	first, second string
	part          batch.Partition
	offset        int64
	step          string
	detail        string         // details about the step
	rangeIndex    int            // the index of the batch's range in which it arose; -1 if none
	exchange      *plan.Exchange // the exchange whose input differs; nil if something else differs
	exchangeIndex int            // the index of exchange in the plan
}

func (c *comparison) explain(ctx context.Context) error {
	d := c.find()
	if d.rangeIndex >= 0 && d.step == "" {
		c.trace(ctx, d)
	}
	return d.asError()
}

func (d *finding) asError() error {
	var b strings.Builder
	fmt.Fprintf(&b, "computed twice, the batch came to two results: %s", d.what)
	if d.key != "" {
		fmt.Fprintf(&b, ", key %s", d.key)
	}
	fmt.Fprintf(&b, ": %s, then %s", orNothing(d.first), orNothing(d.second))
	if d.step != "" {
		fmt.Fprintf(&b, "; the difference arises in step %s%s", d.step, d.detail)
	}
	return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, "check", errors.New(b.String()), NotDeterministicRemedy).At(d.part, d.offset)
}

func orNothing(s string) string {
	if s == "" {
		return "nothing"
	}
	return s
}

// find follows the batch's data flow: the rows that a source's steps reject, the input of each exchange, and each
// state's changes.
func (c *comparison) find() *finding {
	for i, t := range c.first.SourceTasks() {
		if d := rejectedDiffer(t.Rejected, c.second.Tasks[i].Rejected, t.Partition); d != nil {
			d.rangeIndex = i
			return d
		}
	}
	for i, e := range c.plan.Exchanges {
		if d := c.inputDiffers(i, e); d != nil {
			d.exchange, d.exchangeIndex = e, i
			return d
		}
		for _, st := range compute.StatesOf(e) {
			if d := c.state(&st.Schema); d != nil {
				d.step = "aggregate " + e.Name
				return d
			}
		}
	}
	if d := c.laterRejected(); d != nil {
		return d
	}
	for i, p := range c.plan.Persists {
		if d := c.state(&p.Schema); d != nil {
			c.persisted(i, d)
			return d
		}
	}
	for i, t := range c.first.SourceTasks() {
		if a, b := t.EventTime, c.second.Tasks[i].EventTime; a != b {
			return &finding{
				what: "the largest event time", first: fmt.Sprint(a), second: fmt.Sprint(b),
				part: t.Partition, offset: batch.NoOffset, rangeIndex: i,
			}
		}
	}
	if d := c.output(); d != nil {
		return d
	}
	for _, s := range []state.Schema{compute.RejectedSchema(), compute.WindowsSchema(), compute.TimersSchema(), compute.DeadSchema(), compute.SinksSchema()} {
		if d := c.state(&s); d != nil {
			return d
		}
	}
	return &finding{
		what: "counts", first: fmt.Sprintf("%+v", c.first.Counts), second: fmt.Sprintf("%+v", c.second.Counts), offset: batch.NoOffset, rangeIndex: -1,
	}
}

// output finds the first record that differs in the output for a sink.
func (c *comparison) output() *finding {
	for i, first := range c.first.Outputs {
		if all := Records(first, c.second.Outputs[i]); len(all) > 0 {
			d := all[0]
			return &finding{
				what: fmt.Sprintf("sink %s, record %d", c.plan.Sinks[i].Name, d.Number), first: d.First, second: d.Second,
				part: d.Partition, offset: d.Offset,
				rangeIndex: slices.IndexFunc(c.first.Job.Ranges, func(r batch.Range) bool { return r.Partition == d.Partition }),
			}
		}
	}
	return nil
}

// laterRejected compares the rejected rows of the stages after the sources. It matches tasks by their stage and shard,
// because the first run has fewer if shards have shared them.
func (c *comparison) laterRejected() *finding {
	sources := len(c.first.Job.Ranges)
	runs := [...][]compute.Task{c.first.Tasks[sources:], c.second.Tasks[sources:]}
	for _, t := range slices.Concat(runs[0], runs[1]) {
		if t.CountRejected() > int64(len(t.Rejected)) { // they are on disk
			return nil
		}
	}
	rejected := [...]map[batch.Partition][]plan.Rejected{{}, {}}
	for run, tasks := range runs {
		for _, t := range tasks {
			rejected[run][t.Partition] = append(rejected[run][t.Partition], t.Rejected...)
		}
	}
	for _, t := range slices.Concat(runs[1], runs[0]) {
		if d := rejectedDiffer(rejected[0][t.Partition], rejected[1][t.Partition], t.Partition); d != nil {
			return d
		}
	}
	return nil
}

// rejectedDiffer compares the rows that one task rejected.
func rejectedDiffer(a, b []plan.Rejected, p batch.Partition) *finding {
	for i := range max(len(a), len(b)) {
		var first, second *plan.Rejected
		if i < len(a) {
			first = &a[i]
		}
		if i < len(b) {
			second = &b[i]
		}
		if first != nil && second != nil && first.Offset == second.Offset && first.Kind == second.Kind && first.Step == second.Step && first.Cause == second.Cause {
			continue
		}
		// The row that only one of the runs rejected is the one that sorts first.
		switch {
		case first != nil && second != nil && first.Offset < second.Offset:
			second = nil
		case first != nil && second != nil && second.Offset < first.Offset:
			first = nil
		}
		d := &finding{what: "rejected rows", part: p, rangeIndex: -1}
		for _, side := range []struct {
			row  *plan.Rejected
			text *string
		}{{first, &d.first}, {second, &d.second}} {
			if side.row != nil {
				d.offset, d.step = side.row.Offset, side.row.Step
				*side.text = fmt.Sprintf("%s (%s)", side.row.Kind, side.row.Cause)
			}
		}
		return d
	}
	return nil
}

// trace reruns the range in question a few times, and records what each step emits. A difference that does not recur is
// not reported.
func (c *comparison) trace(ctx context.Context, d *finding) {
	first, firstSent := c.stages.Traced(ctx, c.second.Job, d.rangeIndex, c.before)
	if first == nil {
		return
	}
	const runs = 5
	for range runs {
		again, againSent := c.stages.Traced(ctx, c.second.Job, d.rangeIndex, c.before)
		if again == nil {
			return
		}
		if t, ok := first.Differ(again); ok {
			d.step, d.offset = t.Step, t.Offset
			d.detail = fmt.Sprintf(", which emitted %s, then %s", orNothing(t.First), orNothing(t.Second))
			return
		}
		if e := d.exchange; e != nil && c.feedsDiffer(e, feed{}, merged(e, firstSent.For(d.exchangeIndex)), merged(e, againSent.For(d.exchangeIndex))) != nil {
			d.step, d.detail = "group by or aggregate "+e.Name, ": its input was the same"
			return
		}
	}
}
