package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

func joinKind() stepKind { return stepKind{field: joinField(), role: roleShuffle, parse: parseJoin} }

func joinField() *setting.Field {
	return &setting.Field{
		Name: "join", Kind: setting.Object, Operator: true,
		Doc: "Joins with another source, stream or table on equal fields: across all rows (`unbounded`), by event " +
			"time (`within`, `between`, `window`), or within a batch (`per_batch`). The other row's fields are " +
			"`as.field`, null if an outer join has no match.",
		Fields: append([]*setting.Field{
			{Name: "with", Kind: setting.Name, Required: true, Doc: "The right input: a source or stream."},
			{
				Name: "kind", Kind: setting.Enum, Enum: []string{"inner", "left", "right", "full", "anti", "semi"},
				Default: "inner",
				Doc: "`inner` emits matching pairs. `left`, `right` and `full` add the unmatched rows of those " +
					"sides. `anti` emits only unmatched left rows; `semi` (needs `unbounded`) only matched ones.",
			},
			{
				Name: "on", Kind: setting.Map, Keys: setting.FieldRef, Item: &setting.Field{Kind: setting.FieldRef},
				Required: true, Example: "on: {id: order}", Doc: "The join fields, as `left: right`.",
			},
			decl.NullsField("With `distinct`, a row with a null in `on` matches nothing, as in SQL. With `equal`, null " +
				"matches null."),
			{
				Name: "where", Kind: setting.Expr, Default: "none", Example: "where: p.amount >= total",
				Doc: "A further condition for a match, on the fields of both rows. Unlike a later `filter`, it also " +
					"decides which rows are unmatched. Needs `as`, and a join that is not within a batch.",
			},
			{
				Name: "within", Kind: setting.Duration, Default: "none", Example: "within: 24h",
				Doc: "The maximum event time difference, in either direction. Rows are buffered in a state until the " +
					"watermark rules out a match. Rows older than the watermark are late.",
			},
			{
				Name: "between", Kind: setting.List, Item: &setting.Field{Kind: setting.String}, Default: "none",
				Example: "between: [-5m, 24h]",
				Doc:     "Like `within`, with inclusive lower and upper bounds on right minus left event time.",
			},
			joinWindowField(),
			retentionField(),
			{
				Name: "unbounded", Kind: setting.Bool, Default: "false",
				Doc: "Keeps both sides' rows until they are retracted, like a SQL join. Both inputs may be updating.",
			},
			{
				Name: "per_batch", Kind: setting.Bool, Default: "`true` for two branches of one source",
				Doc: "Matches only rows that are in the same batch, as in Trident. Rows of different sources share a " +
					"batch only by chance.",
			},
			{
				Name: "as", Kind: setting.FieldName, Default: "none, with `anti` and `semi` unless there is a `where`",
				Doc: "The prefix for the right row's fields.",
			},
			{
				Name: "late", Kind: setting.Name, Default: "none",
				Doc: "A stream that receives late left rows instead of `_rejected`.",
			},
			{Name: "late_with", Kind: setting.Name, Default: "none", Doc: "Like `late`, for right rows."},
		}, decl.TTLFields("")...),
	}
}

func joinWindowField() *setting.Field {
	f := windowField()
	f.Operator = false
	f.Default = "none"
	f.Example = "window: {tumbling: 1h}"
	f.Doc = "Like `within`, but matches rows in the same event time window."
	f.Fields = slices.DeleteFunc(f.Fields, func(f *setting.Field) bool {
		return f.Name != "tumbling" && f.Name != "months" && f.Name != "offset" && f.Name != "zone"
	})
	return f
}

// joinStep is a join. Side 0 is the stream's own rows, and side 1 those of stepDecl.with.
type joinStep struct {
	*stepDecl
	kind      string
	on        [][2]fieldRef // the pairs of fields that must be equal
	unbounded bool
	ttl       decl.TTL
	// storesDistinct says that the setting nulls is distinct, and is part of the text and of the stored layout.
	storesDistinct bool

	interval *setting.Node // the setting within, between or window; nil unless this is an interval join
	between  *[2]time.Duration
	window   *plan.Windows

	operator *rel.Join
	keyTypes [][2][]types.Type // by pair and side: the type on each path
}

// fieldRef is the name of a field and where it is written.
type fieldRef struct {
	name string
	at   diag.Pos
}

func parseJoin(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
	n, as := st.n, st.n.Get("as")
	s := &joinStep{stepDecl: st, kind: cmp.Or(n.Get("kind").Str(), "inner"), ttl: decl.TTLOf(n)}
	st.with = n.Get("with")
	st.alias = as.Str()
	st.lates = [2]*setting.Node{n.Get("late"), n.Get("late_with")}
	s.unbounded = n.Get("unbounded").Str() == "true"
	s.parseInterval(b)
	where := n.Get("where")
	s.storesDistinct = n.Get("nulls").Str() == "distinct"
	if where != nil {
		st.exprs = b.AppendExpr(nil, "", where)
	}
	switch {
	case where != nil && !s.keepsRows():
		b.Add(where.KeyAt, "add unbounded: true or within, or filter the results of an inner join",
			"a join within a batch has no where")
	case n.Has("retention") && s.interval == nil:
		b.Add(n.Get("retention").KeyAt, "use ttl in an unbounded join", "retention needs within, between or window")
	case s.unbounded && s.interval != nil:
		b.Add(s.interval.KeyAt, "remove one of them", "a join is either unbounded or within a duration")
	case s.isPerBatch() && s.keepsRows():
		b.Add(n.Get("per_batch").KeyAt, "remove it", "a join that keeps its rows is not within a batch")
	case s.ttl.After != nil && !s.unbounded:
		b.Add(s.ttl.After.KeyAt, "add unbounded: true, or leave it out", "only an unbounded join has a ttl")
	case s.kind == "semi" && !s.unbounded:
		b.Add(n.Get("kind").At, "add unbounded: true", "a semi join must be unbounded")
	case s.kind == "anti" && as != nil && where == nil:
		b.Add(as.KeyAt, "leave it out", "an anti join does not output the other side's fields")
	case s.kind == "semi" && as != nil && where == nil:
		b.Add(as.KeyAt, "leave it out", "a semi join does not output the other side's fields")
	case (s.pairs() || where != nil) && !n.Has("as"):
		b.Add(st.at, "as in {with: payments, on: {id: order}, as: p}",
			"join needs as, the prefix for the other row's fields")
	}
	if as != nil {
		b.Settable(as.Text, as.At)
	}
	if on := n.Get("on"); on != nil {
		if len(on.Keys) == 0 {
			b.Add(on.KeyAt, "as in on: {id: order}", "on needs at least one pair of fields")
		}
		for _, own := range on.Keys {
			other := on.Values[own]
			s.on = append(s.on, [2]fieldRef{{own, other.KeyAt}, {other.Text, other.At}})
			st.fields = append(st.fields, own)
			st.withFields = append(st.withFields, other.Text)
		}
	}
	return s
}

// parseInterval reads the setting that says which event times match.
func (s *joinStep) parseInterval(b *modeler) {
	for _, name := range []string{"within", "between", "window"} {
		switch n := s.n.Get(name); {
		case n == nil:
		case s.interval != nil:
			b.Add(n.KeyAt, "remove one of them", "a join has either %s or %s", s.interval.Field.Name, name)
		default:
			s.interval = n
		}
	}
	if n := s.n.Get("between"); n != nil {
		s.between = b.bounds(n)
	}
	if n := s.n.Get("window"); n != nil {
		w := &windowStep{stepDecl: &stepDecl{n: n}}
		if shape, ok := w.shape(b.Reporter); ok {
			shape, _ = w.applyOptions(b.Reporter, shape)
			s.window = &plan.Windows{Shape: shape}
		}
	}
}

// bounds parses a list of two durations, which may be negative.
func (b *modeler) bounds(n *setting.Node) *[2]time.Duration {
	const example = "as in between: [-5m, 24h]"
	if len(n.List) != 2 {
		b.Add(n.KeyAt, example, "between takes a lower and an upper bound")
		return nil
	}
	var bounds [2]time.Duration
	for i, item := range n.List {
		text, negative := strings.CutPrefix(item.Text, "-")
		d, err := setting.ParseDuration(text)
		if err != nil || d < 0 {
			b.Add(item.At, example, "%s is not a duration", item.Text)
			return nil
		}
		bounds[i] = d
		if negative {
			bounds[i] = -bounds[i]
		}
	}
	if bounds[0] > bounds[1] {
		b.Add(n.List[0].At, "swap them",
			"the lower bound %s is above the upper bound %s", n.List[0].Text, n.List[1].Text)
	}
	return &bounds
}

func (s *joinStep) pairs() bool { return s.kind != "anti" && s.kind != "semi" }

// keepsRows reports whether the join has a state.
func (s *joinStep) keepsRows() bool { return s.interval != nil || s.unbounded }

// isPerBatch reports whether the file asks for a join within a batch.
func (s *joinStep) isPerBatch() bool { return s.n.Get("per_batch").Str() == "true" }

// checkReach refuses a join that would match only within a batch, unless that is asked for or all rows come from one
// source.
func (s *joinStep) checkReach(c *typeChecker) {
	if s.keepsRows() || s.isPerBatch() {
		return
	}
	const remedy = "add unbounded: true to match all rows, within: 1h to match by event time, " +
		"or per_batch: true to match only rows that happen to be in the same batch"
	if sources := c.Builder.Of(s.operator).Sources; len(sources) > 1 || s.n.Has("per_batch") {
		c.Add(s.at, remedy, "this join of %s does not say how far apart its rows may be", phrase.And(sources))
	}
}

func (s *joinStep) text() string { return s.baseText() + s.matchText() }

func (s *joinStep) onText() string {
	var on []string
	for _, pair := range s.on {
		on = append(on, pair[0].name+" = "+pair[1].name)
	}
	return strings.Join(on, ", ")
}

func (s *joinStep) baseText() string {
	text := fmt.Sprintf("join %s with %s on %s", s.kind, s.with.Text, s.onText())
	switch {
	case s.between != nil:
		text += fmt.Sprintf(" between %s and %s", s.between[0], s.between[1])
	case s.window != nil:
		text += " in " + (&windowStep{stepDecl: &stepDecl{n: s.interval}}).text()
	case s.interval != nil:
		text += " within " + s.interval.Duration.String()
	case s.unbounded:
		text += " unbounded"
	}
	if ttl := s.ttl.Get(); ttl != nil {
		text += " " + ttl.String()
	}
	if s.alias != "" {
		text += " as " + s.alias
	}
	if n := s.lates[0]; n != nil {
		text += " late to " + n.Text
	}
	if n := s.lates[1]; n != nil {
		text += " late of the other to " + n.Text
	}
	return text
}

// matchText describes what decides a match besides the keys and the times.
func (s *joinStep) matchText() (text string) {
	if s.storesDistinct {
		text = " nulls distinct"
	}
	if n := s.n.Get("retention"); n != nil {
		text += " retention " + n.Duration.String()
	}
	for _, x := range s.exprs {
		text += " where " + x.Parsed.String()
	}
	return text
}

func (s *joinStep) definition() string {
	text, _, _ := strings.Cut(s.baseText(), " late ")
	return text + s.matchText() + decl.NullRuleOf(s.n).Mark()
}

func (s *joinStep) describe(*stages.Operator) string {
	how := "of each batch"
	if s.keepsRows() {
		how = "rows wait in state " + s.operator.State.Name
	}
	return fmt.Sprintf("stage %s: %s; %s; %d shards", s.operator.Name, s.text(), how, plan.DefaultShards)
}

var outerSides = map[string][2]bool{
	"left": {true, false}, "right": {false, true}, "full": {true, true}, "anti": {true, false},
}

func (s *joinStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	j := &rel.Join{
		Shuffle: rel.Shuffle{Exchange: x, Outer: outerSides[s.kind]},
		Pairs:   s.pairs(), Semi: s.kind == "semi", Unbounded: s.unbounded, Between: s.between, Window: s.window,
		NullsDistinct: s.unbounded && s.storesDistinct, On: s.onText(),
	}
	if !s.storesDistinct || !s.keepsRows() {
		j.NullKeys.Rule = decl.NullRuleOf(s.n)
	}
	if n := s.n.Get("within"); n != nil {
		j.Within = n.Duration
	}
	if s.keepsRows() {
		j.State = &rel.State{Name: s.ownState("join", func(st *stepDecl) bool { return st.op.(*joinStep).keepsRows() })}
	}
	s.operator, s.keyTypes = j, make([][2][]types.Type, len(s.on))
	return j
}

func (s *joinStep) check(c *typeChecker, p *path)       { s.checkSide(c, p, 0) }
func (s *joinStep) checkSecond(c *typeChecker, p *path) { s.checkSide(c, p, 1) }

func (s *joinStep) checkSide(c *typeChecker, p *path, side int) {
	j := s.operator
	if s.interval != nil {
		c.needsTime("a join within a duration", s.stepDecl, p)
	}
	ttl := c.checkTTL(s.ttl, s.stepDecl, p)
	if s.unbounded {
		j.State.TTL = ttl
	}
	switch {
	case !s.keepsRows():
		c.refuseUpdates(s.stepDecl, p)
	case !s.unbounded:
		c.takeRetractions(s.stepDecl, p)
	case c.outer != nil:
		c.Add(s.at, "use a lookup", "a query keeps no state, so it can have no unbounded join")
	}
	separator := s.separateNulls(p, side)
	end := p.end(s.stepDecl)
	if n := s.lates[side]; n != nil {
		c.consumers(n.Text, p.Late(end), p.visiting)
	}
	first := len(j.Inputs) == 0
	in := p.Send(end, j, side)
	for i, pair := range s.on {
		ref := pair[side]
		f, ok := p.Column(ref.name)
		if !ok {
			where := [2]string{"the stream here", s.with.Str()}[side]
			c.Add(ref.at, pipeline.KeyHint(ref.name, p.Env), "there is no field %s in %s", ref.name, where)
			f.Type = types.Any
		}
		t := f.Type
		if _, table := p.Start.(*rel.Latest); table && slices.Contains(p.upstreamKey(), f.ID) {
			t = t.NotNull()
		}
		in.Key = append(in.Key, f.ID)
		s.keyTypes[i][side] = append(s.keyTypes[i][side], t)
		if first {
			j.Key = append(j.Key, types.Field{Name: pair[0].name, Type: f.Type})
		} else if !j.Key[i].Merge(f.Type) {
			c.Add(ref.at, "convert one of them in a set step, or declare the same type for both in types",
				"%s is %s, and %s, which it must equal, %s",
				ref.name, pipeline.TypeText(f.Type), pair[1-side].name, pipeline.TypeText(j.Key[i].Type))
		}
	}
	if separator.ID != 0 {
		in.Key = append(in.Key, separator.ID)
		if first {
			j.Key = append(j.Key, types.Field{Name: "nulls", Type: separator.Type})
		}
	}
}

// separateNulls implements storesDistinct in an interval join. It returns a further column of the key, which
// differs between the sides for the rows that have a null. That is the zero Column if none is needed.
func (s *joinStep) separateNulls(p *path, side int) rel.Column {
	if s.interval == nil || !s.storesDistinct {
		return rel.Column{}
	}
	var tests []string
	for _, pair := range s.on {
		tests = append(tests, bind.FieldText(pair[side].name)+" == nil")
	}
	bound := bindHidden(p.Env, "%s ? %d : 0", strings.Join(tests, " || "), side+1)
	if bound == nil {
		return rel.Column{}
	}
	column := p.Temporary(bound.Type)
	p.Node = &rel.Project{Step: p.Step(s.label), Exprs: []*scalar.Expr{bound}, Into: []rel.Column{column}}
	return column
}

func (s *joinStep) checkResults(c *typeChecker) {
	var e *bind.Env
	s.operator.KeyPairs = s.keyPairs()
	s.operator.NullKeys.Occur = slices.ContainsFunc(s.keyTypes, canBothBeNull)
	if s.operator.Interval() && c.Builder.Retracted(s.operator) {
		e = s.retractIntervalJoin(c)
	} else {
		e = c.Builder.AfterShuffle(s.operator, s.alias, c.m.namedAfter(s.stepDecl))
	}
	s.checkReach(c)
	for _, x := range s.exprs {
		s.operator.Condition = c.Condition(x, "where", e)
		if names := x.Parsed.BatchFunctions(); len(names) > 0 {
			c.Add(x.Node.At, "set a field to it before the join",
				"%s() depends on the batch, so a pair that matches now may not match when it is retracted", names[0])
		} else if cond := s.operator.Condition; cond != nil && !cond.Deterministic() {
			c.Add(x.Node.At, "set a field to it before the join, or declare the function pure",
				"a function here is not pure, so a pair that matches now may not match when it is retracted")
		}
		if !s.pairs() {
			e.Drop(s.alias)
		}
	}
	c.continueAfter(s.stepDecl, e)
}

// canBothBeNull takes the types of a pair of fields, by side and path.
func canBothBeNull(sides [2][]types.Type) bool {
	return slices.ContainsFunc(sides[0], isNullable) && slices.ContainsFunc(sides[1], isNullable)
}

func isNullable(t types.Type) bool { return t.Nullable }

// keyPairs returns rel.Exchange.KeyPairs.
func (s *joinStep) keyPairs() (all []rel.KeyPair) {
	for i, on := range s.on {
		pair := rel.KeyPair{Names: [2]string{on[0].name + " of " + s.stream.name, on[1].name + " of " + s.with.Str()}}
		for side, onPaths := range s.keyTypes[i] {
			for _, t := range onPaths {
				pair.Kinds[side] = append(pair.Kinds[side], t.Kind)
			}
		}
		all = append(all, pair)
	}
	return all
}
