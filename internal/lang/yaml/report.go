package yaml

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// This file holds what validate reports about the meaning of results: see plan.Report.

// finishReport describes the streams, and the steps whose results can differ from those of SQL over the same records.
func (c *typeChecker) finishReport() {
	for _, s := range c.m.streams {
		if !strings.Contains(s.name, ".") { // otherwise it belongs to a sink
			c.report.Streams = append(c.report.Streams, plan.Remark{What: s.name, Says: c.streamKind(s)})
		}
		for _, st := range s.steps {
			for _, cause := range slices.Concat(batchFunctions(st), c.operatorCauses(st)) {
				c.dependsOnBatches(st, cause)
			}
		}
	}
	c.report.SinkStates = map[string][]string{}
	for _, s := range c.m.sinks {
		seen := map[*streamDecl]bool{}
		for _, from := range s.from {
			c.report.SinkStates[s.name] = c.appendStates(c.report.SinkStates[s.name], c.m.producer(from.text), seen)
		}
	}
}

// appendStates appends the states of a stream, and of those that it depends on. s is nil for a source.
func (c *typeChecker) appendStates(dst []string, s *streamDecl, seen map[*streamDecl]bool) []string {
	if s == nil || seen[s] {
		return dst
	}
	seen[s] = true
	for _, st := range s.steps {
		op := c.operators[st]
		if op == nil {
			continue
		}
		if x := op.Base(); x.State != nil {
			dst = append(dst, x.State.Name)
		} else if c.b.Retracted(op) {
			dst = append(dst, op.(*rel.Events).Retained)
		}
	}
	for _, d := range c.m.dependencies(s) {
		dst = c.appendStates(dst, d.on, seen)
	}
	return dst
}

// dependsOnBatches records a reason why the results of a step depend on more than the records.
func (c *typeChecker) dependsOnBatches(st *stepDecl, cause string) {
	if r := (plan.Remark{What: st.label, Says: cause}); !slices.Contains(c.report.BatchDependent, r) {
		c.report.BatchDependent = append(c.report.BatchDependent, r)
	}
}

// streamKind says whether the rows at the end of a stream are append-only or updating, and what identifies them.
func (c *typeChecker) streamKind(s *streamDecl) string {
	producers, read := c.producers[s.name]
	if !read && s.aggregates() {
		return "updating, " + rowKey(c.keeping(s.state)) + "; no stream reads it"
	}
	var keys []string
	for _, op := range producers {
		key := rowKey(op)
		if x := op.Base(); x.Stream != s.name {
			key += " of " + x.Stream
		}
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return "append-only"
	}
	return "updating, " + strings.Join(keys, " and ")
}

// rowKey says what identifies the rows of a producer.
func rowKey(op rel.Operator) string {
	var names []string
	for _, f := range op.Base().Key {
		names = append(names, f.Name)
	}
	switch op := op.(type) {
	case *rel.Join:
		return "keyed by the joined rows"
	case *rel.Over, *rel.StateLookup:
		return "keyed by the whole row"
	case *rel.TopN:
		if op.Ranking != rel.RowNumber || op.Spaced {
			return "keyed by the whole row"
		}
		names = append(names, "rank")
	case *rel.Aggregate:
		if op.Windows != nil {
			names = slices.Insert(names, 0, "window")
		}
	default:
	}
	if len(names) == 0 {
		return "a single row"
	}
	return "keyed by (" + strings.Join(names, ", ") + ")"
}

// Causes that several steps share.
const (
	perBatch       = "works on each batch separately"
	perBatchEvents = "makes one event of all changes to a row in a batch"
	lateByBatches  = "which rows are late depends on when the watermark advances"
	arrivalOrder   = "depends on the order in which rows of different partitions arrive"
)

func batchFunctions(st *stepDecl) (causes []string) {
	all := st.arguments()
	for _, x := range st.exprs {
		all = append(all, x.e)
	}
	for _, e := range all {
		for _, name := range e.BatchFunctions() {
			causes = append(causes, name+"() depends on the batch")
		}
	}
	return causes
}

// operatorCauses lists why the results of a step's operator depend on more than the records.
func (c *typeChecker) operatorCauses(st *stepDecl) (causes []string) {
	add := func(applies bool, cause string) {
		if applies {
			causes = append(causes, cause)
		}
	}
	op := c.operators[st]
	if op == nil {
		add(st.looksUp != nil, "finds the version of the table that was loaded when the batch ran")
		return causes
	}
	x := op.Base()
	add(x.State != nil && x.State.TTL != nil, "rows expire between batches (ttl)")
	canBeLate := slices.ContainsFunc(x.Inputs, func(in *rel.Input) bool { return c.b.Of(in.From).CanBeLate })
	add(rel.Retention(op) > 0, "which changes are beyond the retention depends on when the watermark advances")
	switch op := op.(type) {
	case *rel.Aggregate:
		w := op.Windows
		add(op.State == nil, perBatch)
		add(w.ByEventTime() && canBeLate, lateByBatches)
		add(w != nil && w.Shape.BatchTime(), "the windows go by batch time")
		counts := w != nil && w.Shape.Kind() == window.OfCount
		add(counts && !c.b.Retracted(op), arrivalOrder)
		add(w != nil && (!counts || !c.b.Retracted(op)), "rows are dropped when the window's retention ends")
		for _, v := range op.Values {
			if !c.b.Retracted(op) || op.KeepsReplaced {
				causes = append(causes, functionCauses(v, c.b.Retracts(op))...)
			}
		}
	case *rel.Join:
		add(op.State == nil, perBatch)
		add(op.Interval() && canBeLate, lateByBatches)
	case *rel.Over:
		add(op.ByEventTime() && canBeLate, lateByBatches)
		add(op.ByEventTime() && (op.Range == 0 || slices.ContainsFunc(op.Values, isLag)), "among rows with the same time, "+arrivalOrder)
	case *rel.StateLookup:
		add(op.AsOf(), lateByBatches)
		add(op.AsOf() && c.b.Retracted(op.In), "a row keeps the version that it has found, even if that changes later")
		add(!op.AsOf(), "finds the row of "+st.looksUp.text+" as the current batch leaves it")
	case *rel.Latest: // change events carry their log positions
		add(!op.Captured && !c.b.Retracted(op), "which row of a key is kept "+arrivalOrder)
	case *rel.Dedup:
		add(true, "which row of a key is kept "+arrivalOrder)
	case *rel.Sort, *rel.Limit:
		add(true, perBatch)
	case *rel.Events:
		upserts := st.op.(*eventsStep).field == hiddenOp // batches do not affect its rows: see upsert.Operator
		add(!upserts && (c.b.Retracted(op) || len(op.Key) > 0), perBatchEvents)
	case *rel.TopN, *rel.Repartition, *rel.LateRows, *rel.View:
	}
	return causes
}

func isLag(v rel.Value) bool { return v.Call().LooksBack }

// functionCauses is operatorCauses for one function. An aggregate that retracts sums floats exactly, and breaks ties by
// value.
func functionCauses(v rel.Value, retracts bool) []string {
	switch order := v.Call().Order; {
	case order == aggfunc.Arrival:
		return []string{v.Text + " " + arrivalOrder}
	case order == aggfunc.Ties && !retracts:
		return []string{"among rows that tie, " + v.Text + " " + arrivalOrder}
	case order == aggfunc.Rounding && !retracts && (v.Arg == vec.Float || v.Arg == vec.Any):
		return []string{"the rounding of floats in " + v.Text + " depends on the order of the additions"}
	}
	return nil
}
