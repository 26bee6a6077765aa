package yaml

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
)

// A table of latest values is declared under `states`, and modelled as a stream whose only step keeps the last row of
// each key. Other streams look rows up in it, or read it as an updating stream.

func latestField() *field {
	return &field{name: "latest", kind: kindObject, operator: true, doc: "The latest row per key of a source or stream, for `lookup` or as an updating stream. Tombstones delete rows. See [tables.md](tables.md).", fields: append([]*field{
		{name: "from", kind: kindName, required: true, doc: "The input source or stream."},
		{name: "key", kind: kindList, item: &field{kind: kindExpr}, required: true, example: "key: string(_key)", doc: "The key fields or expressions. Key columns take the field's name, or `key`, `key2`, … for expressions. A null key is a bad record."},
		{name: "fields", kind: kindList, item: &field{kind: kindRef}, def: "known fields, and those that lookups use", example: "fields: [name, country]", doc: "The non-key fields to keep."},
		{name: "history", kind: kindDuration, min: 1, def: "none", example: "history: 30d", doc: "How long replaced rows are kept, in event time, for a `lookup` with `as_of`."},
		{name: "remove", kind: kindExpr, def: "none", example: `remove: op == "d"`, doc: "If true, deletes the row with this key."},
	}, ttlFields("")...)}
}

// latestStep is the step of a table of latest values. Its stepDecl.exprs are the key.
type latestStep struct {
	*stepDecl
	remove *exprDecl // nil for none
	ttl    ttlDecl

	operator  *rel.Latest
	timeField string // the stored field that holds the event time on all paths; empty for none
}

// latest returns the stream of a table of latest values.
func (b *modeler) latest(name string, n, settings *node) *streamDecl {
	s := &streamDecl{name: name, at: n.keyAt, state: name, stateAt: n.keyAt, table: true}
	if f := settings.get("from"); f != nil {
		s.from = []*node{f}
	}
	st := &stepDecl{stream: s, name: "latest", role: roleState, at: settings.keyAt, n: settings, label: "latest " + name}
	op := &latestStep{stepDecl: st, ttl: ttlOf(settings)}
	st.op, s.steps = op, []*stepDecl{st}
	if key := settings.get("key"); key != nil {
		st.exprs = b.tableKey(key)
	}
	if r := settings.get("remove"); r != nil {
		op.remove = &b.exprs(nil, "", r)[0]
		st.fields = op.remove.e.Fields()
	}
	st.fields = slices.Concat(st.fields, settings.get("fields").texts())
	switch {
	case b.m.source(name) != nil:
		b.add(n.keyAt, "", "state %s has the name of a source", name)
	case len(s.from) == 0:
		b.broken = append(b.broken, name)
	}
	return s
}

// tableKey parses the key of a table and names its columns.
func (b *modeler) tableKey(key *node) []exprDecl {
	if len(key.list) == 0 {
		b.add(key.keyAt, "as in key: id", "a table needs a key")
	}
	var all []exprDecl
	for i, n := range key.list {
		all = b.exprs(all, "key", n)
		x := &all[i]
		if field, ok := x.e.Name(); ok {
			x.name = field
		} else if i > 0 {
			x.name += strconv.Itoa(i + 1)
		}
		if slices.ContainsFunc(all[:i], func(other exprDecl) bool { return other.name == x.name }) {
			b.add(n.at, "", "the key has %s twice", x.name)
		}
	}
	return all
}

func (s *latestStep) text() string {
	text := "latest by " + expressionsText(s.exprs)
	if f := s.n.get("fields"); f != nil {
		text += "; fields " + strings.Join(f.texts(), ", ")
	}
	if s.remove != nil {
		text += "; removed if " + s.remove.e.String()
	}
	if h := s.n.get("history"); h != nil {
		text += "; history " + h.dur.String()
	}
	if ttl := s.ttl.get(); ttl != nil {
		text += "; " + ttl.String()
	}
	return text
}

func (s *latestStep) describe(x *stages.Operator) string {
	return describeState(x, "the last rows", "")
}

func (s *latestStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	s.operator = &rel.Latest{Exchange: x, KeyWithoutValue: true}
	for _, k := range s.exprs {
		s.operator.KeyTexts = append(s.operator.KeyTexts, k.n.text)
	}
	return s.operator
}

func (s *latestStep) check(c *typeChecker, p *path) {
	l, src := s.operator, p.Source
	c.takeRetractions(s.stepDecl, p)
	l.State.TTL = s.ttl.check(c, s.stepDecl, p)
	if h := s.n.get("history"); h != nil {
		if l.History = h.dur; l.State.TTL != nil {
			c.add(h.keyAt, "remove one of them", "a table has either a history or a ttl")
		}
		c.needsTime("history", s.stepDecl, p)
	}
	l.Tombstones = src != nil && c.m.source(s.stream.from[0].text) != nil
	if l.Captured = l.Tombstones && src.Format.Changes != nil; l.Captured {
		s.checkCapture(c)
	}
	first := len(l.Inputs) == 0
	in := p.Send(p.end(s.stepDecl), l, 0)
	for i, x := range s.exprs {
		bound, t := c.key(x, p.Env)
		if in.KeyExprs = append(in.KeyExprs, bound); first {
			l.Key = append(l.Key, types.Field{Name: x.name, Type: t})
		} else {
			c.merge(s.stepDecl, &l.Key[i], t)
		}
		for _, f := range x.e.Fields() {
			if !catalog.IsProperty(f) && (f != "key" || src == nil || !src.Format.Plain()) {
				l.KeyWithoutValue = false
			}
		}
	}
	if s.remove != nil {
		in.Remove = c.condition(*s.remove, "remove", p.Env)
	}
	if first {
		for _, name := range s.storedFields(c, p) {
			if !hasField(l.Key, name) && !hasField(l.Values, name) {
				l.Values = append(l.Values, types.Field{Name: name, Type: types.Any})
			}
		}
	}
	for i := range l.Values {
		v := &l.Values[i]
		f, ok := p.Column(v.Name)
		switch {
		case !ok:
			v.Type.Nullable = true
		case first:
			v.Type = f.Type
		default:
			c.merge(s.stepDecl, v, f.Type)
		}
		in.Fields = append(in.Fields, f.ID)
	}
	if name := s.storedTime(p, in); first {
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
		c.warn("%s has no earlier versions, because %s has one row for each key and takes it back when it changes; "+
			"to keep each update as a version, read a stream with to_events: new_values", s.label, producerNames(p.Rows().Producers))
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

// storedFields returns the fields that the table lists. Without a list it returns, sorted, the known fields and those
// that are named after lookups in the table.
func (s *latestStep) storedFields(c *typeChecker, p *path) []string {
	var all []string
	if list := s.n.get("fields"); list != nil {
		for i, f := range list.list {
			if _, ok := p.Scope.Lookup(f.text); !ok {
				c.add(f.at, nearestField(f.text, p.Env), "there is no field %s in %s", f.text, s.stream.from[0].text)
			} else if !c.listedTwice(list.list, i) {
				all = append(all, f.text)
			}
		}
		return all
	}
	all = p.Scope.Names()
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
	if c.b.Retracted(s.operator) {
		c.orderInputs(s.operator)
	}
	e := c.b.After(s.operator, slices.Concat(s.operator.Key, s.operator.Values))
	if s.timeField != "" {
		c.times[s.operator] = bindHidden(e, "%s", fieldText(s.timeField))
	}
	if name := s.stream.name; c.m.consumed(name) && c.m.source(name) == nil { // such a clash has been reported
		c.consumers(name, e, s.visiting())
	}
}
