package steps

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file holds what validate reports about the meaning of results: see plan.Report.

// finishReport describes the streams, and the steps whose results can differ from those of SQL over the same records.
func (c *typeChecker) finishReport() {
	for _, s := range c.m.streams {
		if !strings.Contains(s.name, ".") { // otherwise it belongs to a sink
			c.Report.Streams = append(c.Report.Streams, plan.Remark{What: s.name, Says: c.streamKind(s)})
		}
		for _, st := range s.steps {
			for _, cause := range c.stepCauses(st) {
				c.DependsOnBatches(st.label, cause)
			}
		}
	}
	for _, s := range c.m.Sinks {
		seen := map[*streamDecl]bool{}
		for _, from := range s.From {
			c.Report.SinkStates[s.Name] = c.appendStates(c.Report.SinkStates[s.Name], c.m.producer(from.Text), seen)
		}
	}
}

// stepCauses lists why the results of a step depend on more than the records.
func (c *typeChecker) stepCauses(st *stepDecl) (causes []string) {
	for _, e := range st.arguments() {
		causes = append(causes, pipeline.BatchFunctions(e)...)
	}
	for _, x := range st.exprs {
		causes = append(causes, pipeline.BatchFunctions(x.Parsed)...)
	}
	switch op := c.operators[st]; {
	case op != nil:
		causes = append(causes, c.OperatorCauses(op)...)
	case st.looksUp != nil:
		causes = append(causes, "finds the version of the table that was loaded when the batch ran")
	}
	return causes
}

// appendStates appends the states of a stream, and of those that it depends on. s is nil for a source.
func (c *typeChecker) appendStates(dst []string, s *streamDecl, seen map[*streamDecl]bool) []string {
	if s == nil || seen[s] {
		return dst
	}
	seen[s] = true
	for _, st := range s.steps {
		if op := c.operators[st]; op != nil {
			dst = append(dst, c.StatesFor(op)...)
		}
	}
	for _, d := range c.m.dependencies(s) {
		dst = c.appendStates(dst, d.on, seen)
	}
	return dst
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
