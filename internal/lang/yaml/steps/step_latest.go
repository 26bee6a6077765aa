package steps

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// A table of latest values is declared under `states`, and modelled as a stream whose only step keeps the last row of
// each key. Other streams look rows up in it, or read it as an updating stream.

// latestStep is the step of a table of latest values. Its stepDecl.exprs are the key.
type latestStep struct {
	*stepDecl
	table *decl.Table

	operator  *rel.Latest
	timeField string // the stored field that holds the event time on all paths; empty for none
}

// latest returns the stream of a table of latest values.
func (b *modeler) latest(t *decl.Table) *streamDecl {
	s := &streamDecl{name: t.Name, at: t.At, state: t.Name, stateAt: t.At, table: true}
	if t.From != nil {
		s.from = []*setting.Node{t.From}
	}
	st := &stepDecl{
		stream: s, name: "latest", role: roleState, at: t.Settings.KeyAt, n: t.Settings, label: "latest " + t.Name,
		exprs: t.Key, fields: t.Named(),
	}
	st.op, s.steps = &latestStep{stepDecl: st, table: t}, []*stepDecl{st}
	switch {
	case b.m.Source(t.Name) != nil:
		b.Add(t.At, "", "state %s has the name of a source", t.Name)
	case t.From == nil:
		b.broken = append(b.broken, t.Name)
	}
	return s
}

func (s *latestStep) text() string { return s.table.Text() }

func (s *latestStep) describe(x *stages.Operator) string { return pipeline.DescribeTable(x) }

func (s *latestStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	s.operator = pipeline.NewTable(s.table, x)
	return s.operator
}

func (s *latestStep) check(c *typeChecker, p *path) {
	l := s.operator
	c.takeRetractions(s.stepDecl, p)
	l.State.TTL = c.checkTTL(s.table.TTL, s.stepDecl, p)
	if h := s.table.History; h != nil {
		l.History = h.Duration
		if l.State.TTL != nil {
			c.Add(h.KeyAt, "remove one of them", "a table has either a history or a ttl")
		}
		c.needsTime("history", s.stepDecl, p)
	}
	first := len(l.Inputs) == 0
	in := c.AddTableInput(l, s.table, p.Env, p.end(s.stepDecl), func() []string { return s.defaultFields(c, p) })
	name := s.storedTime(p, in)
	if first {
		s.timeField = name
	} else if name != s.timeField {
		s.timeField = ""
	}
	var key []rel.ColumnID
	for _, x := range in.KeyExprs {
		if x != nil && x.Op == scalar.Column {
			key = append(key, x.Column)
		}
	}
	if l.History > 0 && p.hasOneRowFor(key) {
		c.Add(s.table.History.KeyAt, "to keep each update as a version, read the source, or a stream with to_events: new_values",
			"%s has no earlier versions, because %s has one row for each key and takes it back when it changes",
			s.label, pipeline.ProducerNames(p.Rows().Producers))
	}
}

// storedTime returns the name of the table's field that holds the event time of a path, or "".
func (s *latestStep) storedTime(p *path, in *rel.Input) string {
	column := p.Rows().TimeColumn
	if i := slices.Index(in.Fields, column); i >= 0 && column != 0 {
		return s.operator.Values[i].Name
	}
	if i := slices.IndexFunc(in.KeyExprs, func(x *scalar.Expr) bool { return x != nil && x.Op == scalar.Column && x.Column == column }); i >= 0 {
		return s.operator.Key[i].Name
	}
	return ""
}

// defaultFields returns, sorted, what a table stores if it lists no fields: the known ones, and those that are named
// after lookups in the table.
func (s *latestStep) defaultFields(c *typeChecker, p *path) []string {
	all := p.Scope.Names()
	for _, stream := range c.m.streams {
		for _, st := range stream.steps {
			if c.m.looksIn(st) == s.stream {
				all = append(all, c.m.namedAfter(st)...)
			}
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(all, func(name string) bool {
		_, ok := p.Scope.Lookup(name)
		return !ok || catalog.IsProperty(name) || s.operator.Captured && name == catalog.OpField
	})
}

func (s *latestStep) checkResults(c *typeChecker) {
	if c.Builder.Retracted(s.operator) {
		c.orderInputs(s.operator)
	}
	e := c.AfterTable(s.operator)
	if s.timeField != "" {
		c.times[s.operator] = bindHidden(e, "%s", bind.FieldText(s.timeField))
	}
	if name := s.stream.name; c.m.consumed(name) && c.m.Source(name) == nil { // such a clash has been reported
		c.consumers(name, e, s.visiting())
	}
}
