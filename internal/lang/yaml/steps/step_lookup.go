package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func lookupKind() stepKind {
	return stepKind{field: lookupField(), role: roleLookup, fallible: true, parse: parseLookup}
}

func lookupField() *setting.Field {
	return &setting.Field{
		Name: "lookup", Kind: setting.Object, Operator: true,
		Doc: "Looks up a row in a static table, `latest` table or stream state (except session and count windows). " +
			"Its fields are `as.field`, null without a match. Lookups see the current batch's updates.",
		Fields: []*setting.Field{
			{Name: "state", Kind: setting.Name, Required: true, Doc: "The table or state."},
			{
				Name: "key", Kind: setting.List, Item: &setting.Field{Kind: setting.Expr},
				Default: "none, for an aggregate without `group_by`", Example: "key: customer",
				Doc: "One expression per key field, in order. A windowed state's key begins with the window start.",
			},
			{Name: "as", Kind: setting.FieldName, Required: true, Doc: "The prefix for the matching row's fields."},
			{
				Name: "as_of", Kind: setting.FieldRef, Default: "none: the current row", Example: "as_of: at",
				Doc: "A timestamp field. Returns the version at that time from a table with `history`, once the " +
					"table's watermark has passed it.",
			},
			{
				Name: "retention", Kind: setting.Duration, Min: 1,
				Default: "as in a `join`, and at least the table's `history`",
				Doc: "With `as_of` and an updating input: how far `as_of` may be behind the table's watermark " +
					"when a row changes. A later change is late.",
			},
			{
				Name: "kind", Kind: setting.Enum, Enum: []string{"left", "inner"}, Default: "left",
				Doc: "`left` keeps unmatched rows, with nulls; `inner` drops them.",
			},
			decl.NullsField("With `distinct`, a key with a null matches nothing. With `equal`, it finds an aggregate's " +
				"group for null."),
		},
	}
}

// lookupStep is a lookup. One in a static table runs within its task. One in any other state is an operator, because
// its rows must wait until the batch has updated that state.
type lookupStep struct {
	*stepDecl
	inner bool
	asOf  *setting.Node // nil for a lookup of the current row

	operator *rel.StateLookup // nil for a static table
	keyTypes [][]types.Type   // by path
	untimed  bool             // on some path, as_of is not the event time
}

func parseLookup(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
	st.looksUp, st.alias = st.n.Get("state"), st.n.Get("as").Str()
	if key := st.n.Get("key"); key != nil {
		for _, x := range key.List {
			st.exprs = b.AppendExpr(st.exprs, "key", x)
		}
	}
	s := &lookupStep{stepDecl: st, inner: st.n.Get("kind").Str() == "inner", asOf: st.n.Get("as_of")}
	if s.asOf != nil {
		st.fields = []string{s.asOf.Text}
	} else if n := st.n.Get("retention"); n != nil {
		b.Add(n.KeyAt, "leave it out", "only a lookup with as_of has a retention")
	}
	return s
}

func (s *lookupStep) text() string {
	text := fmt.Sprintf("by %s as %s", decl.ExpressionsText(s.exprs), s.alias)
	if s.inner {
		text += " inner"
	}
	if s.asOf != nil {
		text += " as of " + s.asOf.Text
	}
	if n := s.n.Get("retention"); n != nil {
		text += " retention " + n.Duration.String()
	}
	return plantext.Lookup{Verb: plantext.YAMLLookup, State: s.looksUp.Text, Options: text}.String()
}

func (s *lookupStep) definition() string { return s.text() + decl.NullRuleOf(s.n).Mark() }

func (s *lookupStep) describe(*stages.Operator) string {
	if s.asOf != nil {
		return fmt.Sprintf("stage %s: %s; rows wait in state %s", s.operator.Name, s.text(), s.operator.State.Name)
	}
	return fmt.Sprintf("stage %s: %s; as the batch has left the state; rows keep their order", s.operator.Name, s.text())
}

func (s *lookupStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	if s.asOf != nil {
		x.State = &rel.State{Name: s.ownState("lookup", func(st *stepDecl) bool { return st.n.Has("as_of") })}
	}
	x.NullKeys.Rule = decl.NullRuleOf(s.n)
	s.operator = &rel.StateLookup{Shuffle: rel.Shuffle{Exchange: x, Outer: [2]bool{!s.inner}}}
	return s.operator
}

func (s *lookupStep) check(c *typeChecker, p *path) {
	switch as := s.n.Get("as"); {
	case s.looksUp == nil || as == nil:
		s.assume(c, p)
	case s.asOf != nil && !s.hasHistory(c):
		c.Add(s.asOf.KeyAt, "as in latest: {from: rates, key: id, history: 30d}",
			"as_of needs a table with a history, in a stream")
		s.assume(c, p)
	case s.operator == nil:
		s.checkStatic(c, p)
	case !c.Settable(s.alias, as.At):
		s.assume(c, p)
	default:
		s.checkState(c, p)
	}
}

// assume declares every field of an invalid lookup that later steps name, so that those uses are not reported as well.
func (s *lookupStep) assume(c *typeChecker, p *path) {
	for _, f := range c.m.namedAfter(s.stepDecl) {
		p.Define(s.alias+"."+f, types.Any)
	}
}

// keyAt is where a problem with the length of the key is reported.
func (s *lookupStep) keyAt() diag.Pos {
	if key := s.n.Get("key"); key != nil {
		return key.KeyAt
	}
	return s.at
}

func (s *lookupStep) checkStatic(c *typeChecker, p *path) {
	name, tables := s.looksUp.Text, cmp.Or(c.outer, c).tables
	i := slices.IndexFunc(tables, func(t *bind.Table) bool { return t.Node.Name == name })
	if i < 0 {
		var all []string
		for _, stream := range c.m.stateStreams() {
			all = append(all, stream.state)
		}
		for _, t := range tables {
			all = append(all, t.Node.Name)
		}
		c.Add(s.looksUp.At, diag.Nearest(name, all), "there is no state %s", name)
		s.assume(c, p)
		return
	}
	if len(s.exprs) != 1 {
		c.Add(s.keyAt(), "as in key: "+c.m.Static(name).Key.Str(),
			"a static table has one key value, but the lookup has %d", len(s.exprs))
		s.assume(c, p)
		return
	}
	t, x := tables[i], s.exprs[0]
	key, have := c.Typed(x, p.Env)
	if k := t.Node.Columns.Find(t.Node.Key); k != nil {
		s.checkKey(c, x, "the key", k.Type, have)
	}
	if c.Settable(s.alias, s.n.Get("as").At) {
		p.LookUp(s.label, t, key, s.inner, s.alias, c.m.namedAfter(s.stepDecl))
	}
}

func (s *lookupStep) checkKey(c *typeChecker, x decl.Expr, what string, want, have types.Type) {
	if _, ok := types.Merged(want.Kind, have.Kind); !ok {
		c.Add(x.Node.Place(0), "",
			"%s of %s is %s, this is %s", what, s.looksUp.Text, pipeline.TypeText(want), pipeline.TypeText(have))
	}
}

// checkState computes the key. checkResults compares it with that of the state, which is not complete yet.
func (s *lookupStep) checkState(c *typeChecker, p *path) {
	if p.window != nil {
		c.Add(s.at, "move the window after the lookup",
			"a lookup in a changing state is not allowed between window and its aggregate")
	}
	var keys []rel.ColumnID
	var have []types.Type
	set := &rel.Project{Step: p.Step(s.label)}
	for _, x := range s.exprs {
		bound, t := c.Typed(x, p.Env)
		have = append(have, t)
		if bound.Op == scalar.Column {
			keys = append(keys, bound.Column)
			continue
		}
		column := p.Temporary(t)
		keys = append(keys, column.ID)
		set.Exprs = append(set.Exprs, bound)
		set.Into = append(set.Into, column)
	}
	if len(set.Exprs) > 0 {
		p.Node = set
	}
	s.keyTypes = append(s.keyTypes, have)
	order := s.checkAsOf(c, p)
	in := p.Send(p.end(s.stepDecl), s.operator, 0)
	in.Key, in.Order = keys, order
}

func (s *lookupStep) hasHistory(c *typeChecker) bool {
	table := c.m.looksIn(s.stepDecl)
	return c.outer == nil && table != nil && table.table && table.steps[0].n.Has("history")
}

// checkAsOf returns the column of as_of, if there is one.
func (s *lookupStep) checkAsOf(c *typeChecker, p *path) []rel.ColumnID {
	if s.asOf == nil {
		return nil
	}
	c.takeRetractions(s.stepDecl, p)
	f, ok := p.Column(s.asOf.Text)
	switch {
	case !ok:
		c.Add(s.asOf.At, pipeline.KeyHint(s.asOf.Text, p.Env), "there is no field %s here", s.asOf.Text)
		return nil
	case f.Type.Kind != vec.Time:
		c.Add(s.asOf.At, "declare it under types",
			"as_of needs a timestamp, %s is %s", s.asOf.Text, pipeline.TypeText(f.Type))
	}
	switch x := c.times[p.Start]; {
	case f.ID == p.Rows().TimeColumn:
	case x != nil && x.Op == scalar.Column && x.Column == f.ID && p.Rows().Updating():
		c.needsTime("as_of", s.stepDecl, p)
	default:
		s.untimed = true
	}
	return []rel.ColumnID{f.ID}
}

func (s *lookupStep) checkResults(c *typeChecker) {
	l := s.operator
	l.In = c.keeping(s.looksUp.Text)
	in := l.In.Base()
	_, ofAggregate := l.In.(*rel.Aggregate) // a table has no null keys
	l.NullKeys.Occur = ofAggregate && slices.ContainsFunc(slices.Concat(s.keyTypes...), isNullable)
	if l.AsOf() {
		l.Key = in.Key
	}
	if table, ok := l.In.(*rel.Latest); ok && l.AsOf() && c.Builder.Retracted(l) {
		l.Retention = c.retention(s.stepDecl, l)
		if l.Retention > 0 && !s.n.Has("retention") {
			l.Retention = max(l.Retention, table.History)
		}
	}
	switch key := l.LookupKey(); {
	case len(in.Inputs) == 0: // the cause has been reported
	case l.Windows().Keyed():
		c.Add(s.looksUp.At, "begin a stream at "+in.Stream,
			"the rows of %s can't be looked up: its window boundaries depend on the data", s.looksUp.Text)
	case len(key) != len(s.exprs):
		text := pipeline.FieldsText(key)
		if len(key) == 0 {
			text = "empty, as it has a single row"
		}
		c.Add(s.keyAt(), "",
			"the key of %s is %s, but the lookup's key has length %d", s.looksUp.Text, text, len(s.exprs))
	default:
		for _, have := range s.keyTypes {
			for i, k := range key {
				what := "the key"
				if k.Name == rel.WindowStart {
					what = "the start of the windows"
				}
				s.checkKey(c, s.exprs[i], what, k.Type, have[i])
			}
		}
		l.KeyPairs = s.keyPairs(key)
		if s.asOf == nil {
			s.warnOfStaleness(c)
		}
	}
	e := c.Builder.AfterShuffle(l, s.alias, c.m.namedAfter(s.stepDecl))
	if l.AsOf() && !s.untimed && c.Builder.Retracted(l) {
		c.times[l] = bindHidden(e, "%s", bind.FieldText(s.asOf.Text))
	}
	c.continueAfter(s.stepDecl, e)
}

// keyPairs returns rel.Exchange.KeyPairs, given the key of the state.
func (s *lookupStep) keyPairs(key []types.Field) (all []rel.KeyPair) {
	for i, k := range key {
		pair := rel.KeyPair{Names: [2]string{s.exprs[i].Parsed.String() + " of " + s.stream.name, k.Name + " of " + s.looksUp.Text}}
		for _, have := range s.keyTypes {
			pair.Kinds[0] = append(pair.Kinds[0], have[i].Kind)
		}
		pair.Kinds[1] = []vec.Kind{k.Type.Kind}
		all = append(all, pair)
	}
	return all
}

// warnOfStaleness warns of a lookup in an aggregate whose rows keep changing, and shows the join that follows them.
func (s *lookupStep) warnOfStaleness(c *typeChecker) {
	a, ok := s.operator.In.(*rel.Aggregate)
	if !ok || c.outer != nil { // a query reads the current rows each time
		return
	}
	var on []string
	for i, k := range s.operator.LookupKey() {
		name, isField := s.exprs[i].Parsed.Name()
		if !isField {
			name = "FIELD"
		}
		on = append(on, name+": "+k.Name)
	}
	kind := "left"
	if s.inner {
		kind = "inner"
	}
	c.Warn("%s reads %s, which keeps changing, and a row keeps the values that it found; "+
		"to follow the changes, write join: {with: %s, kind: %s, on: {%s}, unbounded: true, as: %s}",
		s.label, s.looksUp.Text, a.Stream, kind, strings.Join(on, ", "), s.alias)
}
