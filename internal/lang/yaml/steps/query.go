package steps

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// A query is a small pipeline: its source is the arguments of a call, and its only stream is the query's steps. It is
// checked after the pipeline, whose tables and states it looks rows up in. It is not part of plan text.

// QueriesField returns the grammar of the section queries.
func QueriesField() *setting.Field {
	return &setting.Field{
		Name: "queries", Kind: setting.Map, Keys: setting.Name,
		Doc: "Queries that the pipeline serves. See [query-streams.md](query-streams.md).", Item: queryField(),
	}
}

func queryField() *setting.Field {
	return &setting.Field{Name: "query", Kind: setting.Object, Fields: []*setting.Field{
		{
			Name: "args", Kind: setting.Map, Keys: setting.FieldRef, Default: "none",
			Example: "args: {customer: string}",
			Item:    &setting.Field{Kind: setting.Enum, Enum: types.ScalarNames(), Doc: "The argument's type."},
			Doc:     "Argument names and types, which form the input row. Omitted arguments are null.",
		},
		{
			Name: "steps", Kind: setting.List, Item: stepField(), Default: "none",
			Doc: "The steps, applied in order: `lookup`, `filter`, `set`, `keep`, `drop`, `flat_map`, `distinct`, " +
				"`group_by` with `batch_aggregate`, `sort`, `limit`.",
		},
		{
			Name: "answer", Kind: setting.Map, Keys: setting.FieldName, Item: &setting.Field{Kind: setting.Expr},
			Required: true, Example: "answer:\n  country: c.country",
			Doc: "The result columns, computed for each output row.",
		},
	}}
}

// queryDecl is one of `queries`.
type queryDecl struct {
	at     diag.Pos
	args   []decl.Type
	stream *streamDecl // has the query's name
	answer *answerStep // its last step; nil if the setting is missing
}

// querySteps are the operators that a query may use: those that keep no state and read no other rows.
var querySteps = []string{
	"lookup", "filter", "set", "keep", "drop", "flat_map", "distinct", "group_by", "batch_aggregate", "sort", "limit",
}

func (b *modeler) query(name string, n *setting.Node) *queryDecl {
	s := b.stream(name, n)
	s.from = []*setting.Node{{Text: name, At: n.At, KeyAt: n.KeyAt}}
	q := &queryDecl{at: n.KeyAt, stream: s}
	if args := n.Get("args"); args != nil {
		for _, arg := range args.Keys {
			t := args.Values[arg]
			if catalog.IsProperty(arg) {
				b.Add(t.KeyAt, "", "an argument can't be called %s, which is a property of records", arg)
			}
			q.args = append(q.args, decl.Type{Name: arg, At: t.KeyAt, Kind: types.Named(t.Text)})
		}
	}
	for _, st := range s.steps {
		if st.onBad != nil {
			b.Add(st.onBad.KeyAt, "leave it out", "a query cannot reject rows: the call fails if a step fails")
		}
		if !slices.Contains(querySteps, st.name) {
			b.Add(st.at, "a query may have "+strings.Join(querySteps, ", "),
				"a query is read-only and sees only its own rows, so it cannot use %s", st.name)
		}
	}
	for _, p := range s.peeks {
		b.Add(p.at, "", "a query has no batches, so it cannot use peek")
	}
	if answer := n.Get("answer"); answer != nil {
		st := &stepDecl{
			stream: s, index: len(s.steps), name: "answer", at: answer.KeyAt, n: answer, label: name + " answer",
		}
		b.assignments(st)
		q.answer = &answerStep{setStep: setStep{st}}
		st.op = q.answer
		s.steps = append(s.steps, st)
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
	q := &rel.Query{Name: d.stream.name, Params: decl.DeclaredFields(d.args)}
	c.Written.Queries = append(c.Written.Queries, q)
	inputs := &decl.Declaration{Sources: []*decl.Source{{Name: q.Name, At: d.at}}, Statics: c.m.Statics}
	qc := &typeChecker{
		Binder: &pipeline.Binder{ExprReader: c.ExprReader, Decl: inputs, Builder: c.Builder},
		m:      &model{Declaration: inputs, streams: []*streamDecl{d.stream}, outer: c.m},
		outer:  c,
	}
	qc.addOperators(&q.Flow)
	qc.addSource(c.Builder.Arguments(q.Name, q.Params))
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
	lines := []string{fmt.Sprintf("query %s: %s to %s", q.Name, pipeline.ColumnsText(q.Params), pipeline.ColumnsText(q.Columns))}
	for i, st := range d.stream.steps[:d.answer.index] {
		lines = append(lines, fmt.Sprintf("  %d %s", i+1, st.op.text()))
	}
	return append(lines, "  "+d.answer.text())
}
