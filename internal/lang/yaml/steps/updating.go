package steps

import (
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/op/cdc"
)

// This file holds what the steps share about updating streams (docs/guide/updating-streams.md).

// refuseUpdates is called by a step that cannot take retractions.
func (c *typeChecker) refuseUpdates(st *stepDecl, p *path) {
	if rows := p.Rows(); rows.Updating() {
		c.Add(st.at, "use top_n, aggregate or a join with unbounded, which follow changes; "+
			"to take each update as a new row, put to_events: new_values before it",
			"%s works on single batches, so it cannot take back a row of %s that changes",
			st.label, pipeline.ProducerNames(rows.Producers))
	}
	p.NewValues()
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

// refuseInQuery reports a step that keeps a state, if it is in a query.
func (c *typeChecker) refuseInQuery(st *stepDecl) {
	if c.outer != nil {
		c.Add(st.at, "", "a query keeps no state, so it can have no %s", st.name)
	}
}

// keyedSend ends a path at an operator that keeps rows by the fields in forwardStep.by.
func (s *forwardStep) keyedSend(c *typeChecker, p *path, end rel.Exit) *rel.Input {
	c.refuseInQuery(s.stepDecl)
	return c.KeyBy(c.operators[s.stepDecl], s.by, p.Env, end, s.at)
}

// describe describes a step that keeps rows in a state of its own.
func (s *forwardStep) describe(x *stages.Operator) string {
	return pipeline.DescribeStateful(x, s.op.text())
}

// hasOneRowFor reports whether the rows of a path are updating, and no two current ones agree in the given columns.
func (p *path) hasOneRowFor(columns []rel.ColumnID) bool {
	rows := p.Rows()
	return rows.Updating() && rows.Unique && !slices.ContainsFunc(rows.Key, func(c rel.ColumnID) bool { return !slices.Contains(columns, c) })
}

// refuseEventsAsRows reports the streams that take change events for rows, unless something looks at their operation.
func (c *typeChecker) refuseEventsAsRows(d *decl.Source) {
	changes := d.Decode.Changes
	if changes == nil || changes.Accepted.Has(debezium.EventsAsRows) || slices.Contains(d.Named, catalog.OpField) {
		return
	}
	remedy := phrase.Of("read a latest table of the source, or use the field %s; if that is intended, %s",
		catalog.OpField, cdc.AcceptRisk(debezium.EventsAsRows))
	for _, s := range c.m.streams {
		if s.table {
			continue
		}
		inputs := s.inputs()
		if i := slices.IndexFunc(inputs, setting.HasText(d.Name)); i >= 0 {
			c.Advise(inputs[i].At, remedy, "stream %s takes each change event of %s as a new row, deletes included", s.name, d.Name)
		}
	}
}
