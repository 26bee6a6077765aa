package yaml

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/plan"
)

// A peek logs rows and must not change any result. It is therefore not a step of its stream: steps are numbered,
// written to plan text and named in rejected rows as if it were not there.

const defaultPeekRows = 10

func peekKind() stepKind {
	return stepKind{
		field: &field{
			name: "peek", kind: kindInt, min: 1, operator: true, example: "peek: {fields: [user, amount], rows: 5}",
			doc: "Logs the first N rows of each batch at info level. All rows pass unchanged.",
			enumOr: &field{kind: kindObject, fields: []*field{
				{name: "fields", kind: kindList, item: &field{kind: kindRef}, def: "all available", example: "fields: [user, amount]", doc: "The fields to show."},
				{name: "rows", kind: kindInt, min: 1, def: "10", doc: "The maximum rows logged per batch."},
			}},
		},
		parse: func(_ *modeler, st *stepDecl, _ *node) stepOp {
			s := st.stream
			log := &plan.Peek{Stream: s.name, N: len(s.peeks) + 1, Rows: defaultPeekRows}
			if rows := cmp.Or(st.n.get("rows"), st.n).num; rows > 0 {
				log.Rows = int(min(rows, 1<<20))
			}
			s.peeks = append(s.peeks, &peekDecl{at: st.at, before: st.index, fields: st.n.get("fields"), log: log})
			return nil
		},
	}
}

// peekDecl is a peek of a stream.
type peekDecl struct {
	at     pos
	before int   // the index of the step that follows it; the number of steps if none does
	fields *node // nil for all
	log    *plan.Peek
}

// checkPeeks reports peeks after the aggregate that ends a stream.
func (b *modeler) checkPeeks(s *streamDecl) {
	for _, p := range s.peeks {
		if s.aggregates() && p.before == len(s.steps) {
			b.add(p.at, "peek before it, or in a stream that begins at "+s.name, "peek is not allowed after an aggregate")
		}
	}
}

// text describes a peek for people.
func (p *peekDecl) text() string {
	what := "all fields"
	if p.fields != nil {
		what = strings.Join(p.fields.texts(), ", ")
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
		p.Node, c.peeks = peek, append(c.peeks, checkedPeek{d, peek, p.Clone()})
		if d.fields == nil {
			continue
		}
		for _, n := range d.fields.list {
			if _, ok := p.Scope.Lookup(n.text); ok {
				continue
			}
			hint, all := nearestField(n.text, p.Env), p.Scope.Names()
			if i := slices.IndexFunc(all, func(f string) bool { return strings.HasPrefix(f, n.text+".") }); i >= 0 {
				hint = "name its fields, as in " + all[i]
			}
			c.add(n.at, hint, "there is no field %s here", n.text)
		}
	}
}

// fillPeeks gives each peek the fields that it lists, or else all, including undeclared ones that only later steps name.
func (c *typeChecker) fillPeeks() {
	for _, p := range c.peeks {
		if p.fields == nil {
			p.node.Shows = p.env.Visible()
		}
		for _, name := range p.fields.texts() {
			column, _ := p.env.Column(name)
			p.node.Shows = append(p.node.Shows, column)
		}
	}
}

// checkPeeks reports the listed fields that have no values in the optimized plan.
func (c *typeChecker) checkPeeks() {
	var shown []rel.Column
	for _, n := range c.optimized.Nodes() {
		if peek, ok := n.(*rel.Peek); ok {
			shown = append(shown, peek.Shows...)
		}
	}
	for _, p := range c.peeks {
		hint := "leave it out"
		if p.env.Source != nil {
			hint += ", or declare its type under types"
		}
		for i, name := range p.fields.texts() {
			if !slices.Contains(shown, p.node.Shows[i]) {
				c.add(p.fields.list[i].at, hint, "peek shows only fields that the pipeline already reads, and no other step uses %s", name)
			}
		}
	}
}
