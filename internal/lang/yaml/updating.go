package yaml

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file holds what the steps share about updating streams (docs/guide/updating-streams.md).

// warn adds a warning that validate shows, once.
func (c *typeChecker) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.report.Warnings, text) {
		c.report.Warnings = append(c.report.Warnings, text)
	}
}

// takeAsEvents is called by a step that cannot take retractions. From there on, the updates of a path are plain rows.
func (c *typeChecker) takeAsEvents(st *stepDecl, p *path) {
	if rows := p.Rows(); rows.Updating() {
		c.warn("%s takes each update of %s as a new row, so its result depends on batch boundaries; "+
			"put to_events: new_values before it if that is intended", st.label, producerNames(rows.Producers))
		c.dependsOnBatches(st, "takes each update as a new row")
	}
	p.NewValues()
}

// warnOfDeletes warns if a sink receives a stream whose rows can be deleted.
func (c *typeChecker) warnOfDeletes(s *sinkDecl, e *bind.Env) {
	deleting := slices.DeleteFunc(slices.Clone(e.Rows().Producers), func(op rel.Operator) bool {
		a, ok := op.(*rel.Aggregate)
		return ok && !c.b.Retracted(a) && a.State.TTL == nil && !a.Windows.Keyed()
	})
	if len(deleting) > 0 {
		c.warn("%s receives the new rows of %s but not their deletes; to get those, set changes: %s, "+
			"and if the pipeline has run before, then run tridentd migrate --backfill %s.changes.events, "+
			"which does not remove the rows whose deletes the sink has missed",
			s.label(), producerNames(deleting), s.suggestedChanges(), s.name)
	}
}

func producerNames(all []rel.Operator) string {
	var names []string
	for _, x := range all {
		names = append(names, x.Base().Stream)
	}
	return strings.Join(slices.Compact(names), ", ")
}

// ownState returns the name of the state of a step in the middle of a stream. Steps that are alike are numbered.
func (st *stepDecl) ownState(kind string, alike func(*stepDecl) bool) string {
	n := 1
	for _, before := range st.stream.steps[:st.index] {
		if before.name == st.name && (alike == nil || alike(before)) {
			n++
		}
	}
	if n == 1 {
		return st.stream.name + "." + kind
	}
	return st.stream.name + "." + kind + "." + strconv.Itoa(n)
}

// keyedSend ships the rows of a path to an operator that keeps them by the fields in forwardStep.by.
func (s *forwardStep) keyedSend(c *typeChecker, p *path, end rel.Exit) *rel.Input {
	if c.outer != nil {
		c.add(s.at, "", "a query keeps no state, so it can have no %s", s.name)
	}
	x := c.operators[s.stepDecl].Base()
	first := len(x.Inputs) == 0
	send := s.send(c, p, end)
	for i, name := range s.by.texts() {
		f, ok := p.Scope.Lookup(name)
		if !ok { // reported by send
			f.Type = types.Any
		}
		if first {
			x.Key = append(x.Key, types.Field{Name: name, Type: f.Type})
		} else if !x.Key[i].Merge(f.Type) {
			c.disagree(s.stepDecl, name, x.Key[i].Type, f.Type)
		}
	}
	return send
}

// describe describes a step that keeps rows in a state of its own.
func (s *forwardStep) describe(x *stages.Operator) string {
	return fmt.Sprintf("stage %s: %s; in state %s; %d shards", x.Name, s.op.text(), x.State.Name, plan.DefaultShards)
}

// hasOneRowFor reports whether the rows of a path are updating, and no two current ones agree in the given columns.
func (p *path) hasOneRowFor(columns []rel.ColumnID) bool {
	rows := p.Rows()
	return rows.Updating() && rows.Unique && !slices.ContainsFunc(rows.Key, func(c rel.ColumnID) bool { return !slices.Contains(columns, c) })
}
