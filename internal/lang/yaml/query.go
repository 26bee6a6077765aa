package yaml

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// A query is a small pipeline: its source is the arguments of a call, and its only stream is the query's steps. It is
// checked after the pipeline, whose tables and states it looks rows up in. It is not part of plan text.

// queriesField returns the grammar of the section queries.
func queriesField() *field {
	return &field{name: "queries", kind: kindMap, keys: kindName, doc: "Queries that the pipeline serves. See [query-streams.md](query-streams.md).", item: queryField()}
}

func queryField() *field {
	return &field{name: "query", kind: kindObject, fields: []*field{
		{
			name: "args", kind: kindMap, keys: kindRef, def: "none", example: "args: {customer: string}", item: &field{kind: kindEnum, enum: types.ScalarNames(), doc: "The argument's type."},
			doc: "Argument names and types, which form the input row. Omitted arguments are null.",
		},
		{name: "steps", kind: kindList, item: stepField(), def: "none", doc: "The steps, applied in order: `lookup`, `filter`, `set`, `keep`, `drop`, `flat_map`, `distinct`, `group_by` with `batch_aggregate`, `sort`, `limit`."},
		{name: "answer", kind: kindMap, keys: kindField, item: &field{kind: kindExpr}, required: true, example: "answer:\n  country: c.country", doc: "The result columns, computed for each output row."},
	}}
}

// queryDecl is one of `queries`.
type queryDecl struct {
	at     pos
	args   []typeDecl
	stream *streamDecl // has the query's name
	answer *answerStep // its last step; nil if the setting is missing
}

// querySteps are the operators that a query may use: those that keep no state and read no other rows.
var querySteps = []string{
	"lookup", "filter", "set", "keep", "drop", "flat_map", "distinct", "group_by", "batch_aggregate", "sort", "limit",
}

func (b *modeler) query(name string, n *node) *queryDecl {
	s := b.stream(name, n)
	s.from = []*node{{text: name, at: n.at, keyAt: n.keyAt}}
	q := &queryDecl{at: n.keyAt, stream: s}
	if args := n.get("args"); args != nil {
		for _, arg := range args.keys {
			t := args.values[arg]
			if catalog.IsProperty(arg) {
				b.add(t.keyAt, "", "an argument can't be called %s, which is a property of records", arg)
			}
			q.args = append(q.args, typeDecl{name: arg, at: t.keyAt, kind: types.Named(t.text)})
		}
	}
	for _, st := range s.steps {
		if st.onBad != nil {
			b.add(st.onBad.keyAt, "leave it out", "a query cannot reject rows: the call fails if a step fails")
		}
		if !slices.Contains(querySteps, st.name) {
			b.add(st.at, "a query may have "+strings.Join(querySteps, ", "),
				"a query is read-only and sees only its own rows, so it cannot use %s", st.name)
		}
	}
	for _, p := range s.peeks {
		b.add(p.at, "", "a query has no batches, so it cannot use peek")
	}
	if answer := n.get("answer"); answer != nil {
		st := &stepDecl{stream: s, index: len(s.steps), name: "answer", at: answer.keyAt, n: answer, label: name + " answer"}
		b.assignments(st)
		q.answer = &answerStep{setStep: setStep{st}}
		st.op, s.steps = q.answer, append(s.steps, st)
	}
	return q
}

// answerStep sets the columns of a query's answer, and returns them.
type answerStep struct{ setStep }

func (s *answerStep) check(c *typeChecker, p *path) {
	s.setStep.check(c, p)
	c.flow.Outputs = append(c.flow.Outputs, &rel.Answer{Fields: p.Node.Defines(), Exit: p.end(s.stepDecl)})
}

// addQuery checks a query and adds it to the plan.
func (c *typeChecker) addQuery(d *queryDecl) {
	q := &rel.Query{Name: d.stream.name, Params: declaredFields(d.args)}
	c.written.Queries = append(c.written.Queries, q)
	inputs := &declaration{sources: []*sourceDecl{{name: q.Name, at: d.at}}, statics: c.m.statics}
	qc := &typeChecker{
		binder: &binder{exprReader: c.exprReader, d: inputs, b: c.b},
		m:      &model{declaration: inputs, streams: []*streamDecl{d.stream}, outer: c.m},
		outer:  c,
	}
	qc.addOperators(&q.Flow)
	qc.addSource(c.b.Arguments(q.Name, q.Params))
	qc.checkLaterStages()
	// The order of a sort lasts until the next operator, unless that is a limit of all rows.
	for _, st := range qc.exchanges {
		_, sorts := st.op.(*sortStep)
		limit, _ := st.op.(*limitStep)
		q.Sorted = sorts || q.Sorted && limit != nil && limit.by == nil
	}
}

// lines describe a query for people.
func (d *queryDecl) lines(q *plan.Query) []string {
	lines := []string{fmt.Sprintf("query %s: %s to %s", q.Name, columnsText(q.Params), columnsText(q.Columns))}
	for i, st := range d.stream.steps[:d.answer.index] {
		lines = append(lines, fmt.Sprintf("  %d %s", i+1, st.op.text()))
	}
	return append(lines, "  "+d.answer.text())
}
