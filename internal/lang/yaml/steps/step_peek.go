package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// A peek logs rows and must not change any result. It is therefore not a step of its stream: steps are numbered,
// written to plan text and named in rejected rows as if it were not there.

const defaultPeekRows = 10

func peekKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "peek", Kind: setting.Int, Min: 1, Operator: true, Example: "peek: {fields: [user, amount], rows: 5}",
			Doc: "Logs the first N rows of each batch at info level. All rows pass unchanged.",
			EnumOr: &setting.Field{Kind: setting.Object, Fields: []*setting.Field{
				{
					Name: "fields", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef},
					Default: "all available", Example: "fields: [user, amount]", Doc: "The fields to show.",
				},
				{Name: "rows", Kind: setting.Int, Min: 1, Default: "10", Doc: "The maximum rows logged per batch."},
			}},
		},
		parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp {
			s := st.stream
			log := &plan.Peek{Stream: s.name, N: len(s.peeks) + 1, Rows: defaultPeekRows}
			if rows := cmp.Or(st.n.Get("rows"), st.n).Int; rows > 0 {
				log.Rows = int(min(rows, 1<<20))
			}
			s.peeks = append(s.peeks, &peekDecl{at: st.at, before: st.index, fields: st.n.Get("fields"), log: log})
			return nil
		},
	}
}

// peekDecl is a peek of a stream.
type peekDecl struct {
	at     diag.Pos
	before int           // the index of the step that follows it; the number of steps if none does
	fields *setting.Node // nil for all
	log    *plan.Peek
}

// checkPeeks reports peeks after the aggregate that ends a stream.
func (b *modeler) checkPeeks(s *streamDecl) {
	for _, p := range s.peeks {
		if s.aggregates() && p.before == len(s.steps) {
			b.Add(p.at, "peek before it, or in a stream that begins at "+s.name,
				"peek is not allowed after an aggregate")
		}
	}
}

// text describes a peek for people.
func (p *peekDecl) text() string {
	what := "all fields"
	if p.fields != nil {
		what = strings.Join(p.fields.Texts(), ", ")
	}
	return fmt.Sprintf("peek %d: %s; no more than %d of a batch go to the log", p.log.N, what, p.log.Rows)
}

// checkedPeek is a peek on one path. Its columns are chosen when all steps have been checked.
type checkedPeek struct {
	*peekDecl
	node *rel.Peek
	env  *bind.Env
}

// addPeeks adds to a path the peeks that stand before a step of a stream.
func (c *typeChecker) addPeeks(p *path, s *streamDecl, step int) {
	for _, d := range s.peeks {
		if d.before != step {
			continue
		}
		peek := &rel.Peek{Step: p.Step(""), Log: d.log}
		c.peeks = append(c.peeks, checkedPeek{d, peek, p.Clone()})
		p.Node = peek
		if d.fields == nil {
			continue
		}
		for _, n := range d.fields.List {
			if _, ok := p.Scope.Lookup(n.Text); ok {
				continue
			}
			hint, all := pipeline.NearestField(n.Text, p.Env), p.Scope.Names()
			if i := slices.IndexFunc(all, func(f string) bool { return strings.HasPrefix(f, n.Text+".") }); i >= 0 {
				hint = "name its fields, as in " + all[i]
			}
			c.Add(n.At, hint, "there is no field %s here", n.Text)
		}
	}
}

// fillPeeks gives each peek the fields that it lists, or else all, including undeclared ones that only later steps
// name.
func (c *typeChecker) fillPeeks() {
	for _, p := range c.peeks {
		if p.fields == nil {
			p.node.Shows = p.env.Visible()
		}
		for _, name := range p.fields.Texts() {
			column, _ := p.env.Column(name)
			p.node.Shows = append(p.node.Shows, column)
		}
	}
}

// checkPeeks reports the listed fields that have no values in the optimized plan.
func (c *typeChecker) checkPeeks() {
	var shown []rel.Column
	for _, n := range c.Optimized.Nodes() {
		if peek, ok := n.(*rel.Peek); ok {
			shown = append(shown, peek.Shows...)
		}
	}
	for _, p := range c.peeks {
		hint := "leave it out"
		if p.env.Source != nil {
			hint += ", or declare its type under types"
		}
		for i, name := range p.fields.Texts() {
			if !slices.Contains(shown, p.node.Shows[i]) {
				c.Add(p.fields.List[i].At, hint,
					"peek shows only fields that the pipeline already reads, and no other step uses %s", name)
			}
		}
	}
}
