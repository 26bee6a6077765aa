package vecop

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file sends the updating rows on which a step fails to the failure states of the operators that the step leads
// to.

// The remedies for a row that stops the run.
const (
	remedyFailView phrase.Plain = "SET on_bad_record = 'fail_view', so that only the views that read the row fail until it is " +
		"corrected; 'skip' and 'dead_letter' leave it out"
	remedyNotCovered phrase.Plain = "fix the record or the query, or SET on_bad_record = 'skip' or 'dead_letter'; 'fail_view' does not " +
		"cover a record that cannot be decoded, a row that can never change or a query that feeds a sink with such rows"
)

// noteFailurePolicy prepares the compiler for the tasks of a pipeline, or of its fill.
func (c *compiler) noteFailurePolicy(g *stages.Graph) {
	c.failsViews = g.FailsViews
	c.blames = slices.ContainsFunc(g.Operators, func(x *stages.Operator) bool {
		return x.MayFailViews() || x.KeepsFailures() || x.IsJoinIndex()
	})
}

// stopRemedy returns the remedy for a failing row on its way to the given operators. There are none if the row cannot
// change, or if it goes elsewhere too. culprit names what the user can fix.
func (c compiler) stopRemedy(culprit phrase.Phrase, to ...*stages.Operator) phrase.Phrase {
	irrevocable := func(x *stages.Operator) bool { return !x.MayFailViews() }
	switch covered := len(to) > 0 && !slices.ContainsFunc(to, irrevocable); {
	case covered && c.failsViews:
		return "for each table of the query, " + remedyFailView
	case covered:
		return remedyFailView
	case c.failsViews:
		return remedyNotCovered
	}
	return phrase.Of("fix %s, or %s", culprit, remedy.SkipBad)
}

// failureExchanges returns the exchanges of all failure states. lasts holds the index of each operator's last exchange.
func failureExchanges(g *stages.Graph, lasts []int) (all []*plan.Exchange) {
	for i, x := range g.Operators {
		if x.Failures == nil {
			continue
		}
		e := failing.NewExchange(stored.Of(x).Failures)
		e.Upstream = &plan.Upstream{Exchanges: []int{lasts[i]}}
		all = append(all, e)
	}
	return all
}

// lookupGuard returns the plan.Lookup.Guard of an operator.
func lookupGuard(x *stages.Operator) *plan.LookupGuard {
	if x.Guard == nil {
		return nil
	}
	guard := &plan.LookupGuard{Streams: x.Guard.Streams, Tables: x.Guard.Tables}
	for _, before := range x.Guard.Upstream {
		name := stored.Of(before).Failures.Name
		if before == x.In {
			guard.Own = name
		} else {
			guard.Upstream = append(guard.Upstream, name)
		}
	}
	return guard
}

// stopCode returns the code of the error for a row of the task that fails the batch.
func (t *task) stopCode() batch.Code {
	if x := t.stage.After; x != nil && x.Guard != nil && !x.Guard.Stops {
		return plan.CodeAfterLookup
	}
	return batch.CodeBadRecord
}

// blamedStep notes where a step's rows were going when it rejects them.
type blamedStep struct {
	step
	t  *task
	of [1]*stages.Step
}

// blamed returns the steps that run s, wrapped in blamedSteps if that matters to a failing row.
func (t *task) blamed(s *stages.Step, steps ...step) branch {
	if t.stage.Updating() && t.blames {
		for i := range steps {
			steps[i] = &blamedStep{steps[i], t, [1]*stages.Step{s}}
		}
	}
	return steps
}

func (s *blamedStep) run(sel []int32) []int32 {
	before := len(s.t.rejected)
	sel = s.step.run(sel)
	s.t.blame(before, s.of[:])
	return sel
}

// blame notes that the rejections from the given index on have kept rows from some steps.
func (t *task) blame(from int, steps []*stages.Step) {
	if from == len(t.rejected) || !t.stage.Updating() {
		return
	}
	to := t.targetsOf(nil, steps)
	if slices.Contains(to, nil) {
		return
	}
	// A join's index omits a failing row without reporting it. The join runs the same steps, and reports the failure.
	if slices.ContainsFunc(to, (*stages.Operator).IsJoinIndex) {
		to = slices.DeleteFunc(to, (*stages.Operator).IsJoinIndex)
		if len(to) == 0 {
			t.rejected = t.rejected[:from]
		}
	}
	for i := from; i < len(t.rejected); i++ {
		t.rejected[i].to = to
	}
}

// targetsOf appends the operators that the task sends rows to through some steps, and nil for an output.
func (t *task) targetsOf(all []*stages.Operator, steps []*stages.Step) []*stages.Operator {
	for _, s := range steps {
		switch {
		case t.needs != nil && !t.needs(s):
		case s.To == nil && len(s.Next) > 0:
			all = t.targetsOf(all, s.Next)
		case !slices.Contains(all, s.To):
			all = append(all, s.To)
		}
	}
	return all
}

// isTracked reports whether a rejection goes to failure states. That does not depend on the policy of the stage,
// because retractions and the fill of copies run under Skip.
func (t *task) isTracked(r *rejection) bool {
	if len(r.to) == 0 || r.kind != plan.RejectBad || t.isTransient(r) {
		return false
	}
	return !slices.ContainsFunc(r.to, func(x *stages.Operator) bool { return !x.KeepsFailures() })
}

// sendFailures sends the tracked rejections, which are in record order, and removes them. An operator gets one failure
// for a record, however many steps fail on it.
func (t *task) sendFailures() {
	var sent []*stages.Operator // for the current record
	record := int32(-1)
	t.rejected = slices.DeleteFunc(t.rejected, func(r rejection) bool {
		if !t.isTracked(&r) {
			return false
		}
		if r.record != record {
			record, sent = r.record, sent[:0]
		}
		for _, x := range r.to {
			if !slices.Contains(sent, x) {
				sent = append(sent, x)
				t.fail(t.sendFailure(x, &r))
			}
		}
		return true
	})
}

func (t *task) sendFailure(to *stages.Operator, r *rejection) (err error) {
	row := t.feeder.describe(to, r.record)
	row.Cause = r.cause
	row.Code = r.code
	if copied := to.Retractor; copied != nil {
		tracked := appendTracked(nil, copied, t.identity(true, r.record))
		err = t.tc.Out[copied.Slot].Add(tracked, updating.AppendFailure(nil, row.Append(nil)))
	} else {
		err = t.tc.Out[to.Failures.Slot].Add(failing.Key, row.Delta(t.weight(true)))
	}
	if err != nil {
		return tooLarge(phrase.Stream(to.Stream), err)
	}
	return nil
}

// describe identifies a row of the block by its key and by the columns that are read on the way to an operator. Other
// columns are left out, because which of them are decoded changes when views are added.
func (s *stage) describe(to *stages.Operator, record int32) failing.Row {
	read, key := s.readFor(to), s.records[record].Key
	content := read.appendSorted([]byte(s.exchange.Name), int(record))
	content = s.unfit.appendTexts(content, record, read.names)
	return failing.Row{ID: failing.AppendID(nil, key, content), Where: read.nameRow(record)}
}

// readFor returns the columns of the stage that are read on the way to an operator.
func (s *stage) readFor(to *stages.Operator) namedColumns {
	read, known := s.read[to]
	if known {
		return read
	}
	var ids []rel.ColumnID
	for step := range s.exchange.Next.All() {
		if step.Reaches(to.Node) {
			ids = append(ids, step.Uses().All()...)
		}
	}
	for k, c := range s.columns {
		if slices.Contains(ids, c.ID) {
			read.names = append(read.names, c.Name)
			read.columns = append(read.columns, s.vectors[k])
		}
	}
	read.nameRow = s.namerFor(read.columns)
	if s.read == nil {
		s.read = map[*stages.Operator]namedColumns{}
	}
	s.read[to] = read
	return read
}

type namedColumns struct {
	names   []string
	columns []*vec.Column
	nameRow func(record int32) string
}

// appendSorted appends the encoded values of row i in the order of their bytes, because a migration can reorder the
// columns of a table while one of its rows is failing.
func (n namedColumns) appendSorted(dst []byte, i int) []byte {
	values := make([][]byte, len(n.columns))
	for k := range values {
		values[k] = vec.AppendRow(nil, n.columns[k:k+1], i)
	}
	slices.SortFunc(values, bytes.Compare)
	return append(dst, bytes.Join(values, nil)...)
}
