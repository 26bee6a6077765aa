package verify

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/verify/purity"
	"github.com/tridentd/tridentd/state"
)

// comparison locates the first difference between two results of a batch.
type comparison struct {
	plan          *plan.Plan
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
	isEncoded     bool // first and second are in an operator's own format, which means little to users
}

// remedyInLines replaces NotDeterministicRemedy after a message of several lines.
const remedyInLines = "fix the function: it may depend only on its arguments, Batch.Time and Batch.Rand\n" +
	"nothing of this batch was applied"

// asError describes the difference. culprit is the function that has caused it, or nil if that is unknown.
func (d *finding) asError(culprit *purity.Finding) error {
	var b strings.Builder
	b.WriteString("computed twice, the batch came to two results")
	if d.what != "" {
		fmt.Fprintf(&b, ": %s", d.what)
	}
	if d.key != "" {
		fmt.Fprintf(&b, ", key %s", purity.Excerpt(d.key, d.key))
	}
	if d.first != d.second && (culprit == nil || !d.isEncoded) {
		first, second := purity.Excerpt(d.first, d.second), purity.Excerpt(d.second, d.first)
		fmt.Fprintf(&b, ": %s, then %s", orNothing(first), orNothing(second))
	}
	part, offset := d.part, d.offset
	remedy := NotDeterministicRemedy
	switch {
	case culprit != nil:
		fmt.Fprintf(&b, "\n%s", culprit)
		remedy = remedyInLines
		if r := culprit.Record; r != nil {
			part, offset = r.Partition, r.Offset
		}
	case d.step != "":
		fmt.Fprintf(&b, "; the difference arises in step %s", d.step)
	}
	cause := errors.New(b.String())
	return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, "check", cause, remedy).At(part, offset)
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
			return d
		}
	}
	for i, e := range c.plan.Exchanges {
		if d := c.inputDiffers(i, e); d != nil {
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
				part: t.Partition, offset: batch.NoOffset,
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
		what: "counts", first: fmt.Sprintf("%+v", c.first.Counts), second: fmt.Sprintf("%+v", c.second.Counts),
		offset: batch.NoOffset,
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
		d := &finding{what: "rejected rows", part: p}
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
