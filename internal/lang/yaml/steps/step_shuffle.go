package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file holds the steps that forward the rows of a batch unchanged, in another order or in other tasks: sort, limit
// and repartition.

// forwardStep is the part that these steps share.
type forwardStep struct {
	*stepDecl
	by *setting.Node // the fields that rows are partitioned by; nil for none
}

func newForwardStep(st *stepDecl, by *setting.Node) forwardStep {
	st.fields = by.Texts()
	return forwardStep{stepDecl: st, by: by}
}

// send ends a path at the step's operator.
func (s *forwardStep) send(c *typeChecker, p *path, end rel.Exit) *rel.Input {
	return c.PartitionBy(c.operators[s.stepDecl], s.by, p.Env, end)
}

func (s *forwardStep) checkResults(c *typeChecker) { s.continueWith(c) }

// continueWith checks the steps after the operator, which adds the given fields to the rows.
func (s *forwardStep) continueWith(c *typeChecker, added ...types.Field) {
	c.continueAfter(s.stepDecl, c.Builder.AfterShuffle(c.operators[s.stepDecl].(rel.Shuffler), "", nil, added...))
}

// describeTasks describes the step for people, with the tasks that take its rows.
func (s *forwardStep) describeTasks(x *stages.Operator, tasks string) string {
	return pipeline.DescribeStateless(x, s.op.text(), tasks)
}

func sortKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "sort", Kind: setting.List, Item: &setting.Field{Kind: setting.String}, Operator: true,
			Example: "sort: [amount desc, id]",
			Doc: "Stably sorts each batch by these fields, ascending unless `desc`. Null is smallest; NaN is the " +
				"largest number.",
		},
		role: roleShuffle,
		parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp {
			return &sortStep{forwardStep: newForwardStep(st, nil), order: orderOf(st, st.n)}
		},
	}
}

// ordering is a list of fields, each with its direction.
type ordering struct {
	n          *setting.Node
	fields     []string
	descending []bool
}

// orderOf parses a list of "FIELD" and "FIELD desc", and adds the fields to those that the step names.
func orderOf(st *stepDecl, n *setting.Node) ordering {
	o := ordering{n: n}
	for _, name := range n.Texts() {
		words, descending := strings.Fields(name), false
		if len(words) == 2 && (words[1] == "desc" || words[1] == "asc") {
			name, descending = words[0], words[1] == "desc"
		}
		o.fields = append(o.fields, name)
		o.descending = append(o.descending, descending)
	}
	st.fields = append(st.fields, o.fields...)
	return o
}

func (o ordering) String() string {
	by := slices.Clone(o.fields)
	for i, descending := range o.descending {
		if descending {
			by[i] += " desc"
		}
	}
	return strings.Join(by, ", ")
}

func (o ordering) ordering() rel.Ordering {
	return rel.Ordering{Descending: o.descending, Text: o.String()}
}

// columns resolves the fields on one path.
func (o ordering) columns(c *typeChecker, p *path) (all []rel.ColumnID) {
	for i, name := range o.fields {
		f, ok := p.Column(name)
		if !ok {
			hint := pipeline.KeyHint(name, p.Env)
			if strings.ContainsAny(name, " -()") {
				hint = "write FIELD or FIELD desc; to sort by an expression, set a field to it first"
			}
			c.Add(o.n.List[i].At, hint, "there is no field %s here", name)
		}
		all = append(all, f.ID)
	}
	return all
}

type sortStep struct {
	forwardStep
	order ordering
}

func (s *sortStep) text() string { return "sort by " + s.order.String() }

func (s *sortStep) describe(x *stages.Operator) string { return s.describeTasks(x, "one task") }

func (s *sortStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	return &rel.Sort{Shuffle: rel.Shuffle{Exchange: x}, Order: s.order.ordering()}
}

func (s *sortStep) check(c *typeChecker, p *path) {
	c.refuseUpdates(s.stepDecl, p)
	in := s.send(c, p, p.end(s.stepDecl))
	in.Order = s.order.columns(c, p)
}

func limitKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "limit", Kind: setting.Int, Min: 1, Operator: true, Example: "limit: {rows: 3, per: [customer]}",
			Doc: "Keeps the first N rows of each batch.",
			EnumOr: &setting.Field{Kind: setting.Object, Fields: []*setting.Field{
				{Name: "rows", Kind: setting.Int, Min: 1, Required: true, Doc: "The rows to keep per batch."},
				{
					Name: "per", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef},
					Default: "none: one group", Example: "per: [customer]",
					Doc: "Applies the limit per combination of these fields. Null equals null.",
				},
			}},
		},
		role: roleShuffle,
		parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp {
			return &limitStep{
				forwardStep: newForwardStep(st, st.n.Get("per")), rows: cmp.Or(st.n.Get("rows"), st.n).Int,
			}
		},
	}
}

type limitStep struct {
	forwardStep
	rows int64
}

func (s *limitStep) text() string {
	if len(s.fields) == 0 {
		return fmt.Sprintf("limit %d", s.rows)
	}
	return fmt.Sprintf("limit %d per %s", s.rows, strings.Join(s.fields, ", "))
}

func (s *limitStep) describe(x *stages.Operator) string {
	if s.by == nil {
		return s.describeTasks(x, "one task")
	}
	return s.describeTasks(x, fmt.Sprintf("%d shards", plan.DefaultShards))
}

func (s *limitStep) check(c *typeChecker, p *path) {
	c.refuseUpdates(s.stepDecl, p)
	s.send(c, p, p.end(s.stepDecl))
}

func (s *limitStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	return &rel.Limit{Shuffle: rel.Shuffle{Exchange: x}, Rows: s.rows}
}

// defaultTasks is how many tasks a repartition spreads rows over.
const defaultTasks = 16

func repartitionKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "repartition", Kind: setting.Enum, Enum: []string{"shuffle", "global"}, Operator: true,
			Example: "repartition: {by: [user], into: 8}",
			Doc: "Changes the parallelism of later steps. `shuffle` spreads rows evenly over 16 tasks; `global` " +
				"sends all to one. Affects only row order.",
			EnumOr: &setting.Field{Kind: setting.Object, Fields: []*setting.Field{
				{
					Name: "by", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef},
					Default: "none: `shuffle`", Example: "by: [user]",
					Doc: "Rows with equal values go to the same task.",
				},
				{Name: "into", Kind: setting.Int, Min: 1, Default: "16", Doc: "The number of tasks, at most 256."},
			}},
		},
		role: roleShuffle,
		parse: func(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
			s := &repartitionStep{forwardStep: newForwardStep(st, st.n.Get("by")), tasks: defaultTasks}
			switch into := st.n.Get("into"); {
			case into != nil && into.Int > plan.DefaultShards:
				b.Add(into.At, "", "into is at most %d", plan.DefaultShards)
			case into != nil:
				s.tasks = int(into.Int)
			case st.n.Text == "global":
				s.tasks = 1
			}
			return s
		},
	}
}

type repartitionStep struct {
	forwardStep
	tasks int
}

func (s *repartitionStep) text() string {
	switch {
	case s.tasks == 1:
		return "repartition global"
	case len(s.fields) > 0:
		return fmt.Sprintf("repartition by %s into %d", strings.Join(s.fields, ", "), s.tasks)
	}
	return fmt.Sprintf("repartition shuffle into %d", s.tasks)
}

func (s *repartitionStep) describe(x *stages.Operator) string {
	if s.tasks == 1 {
		return s.describeTasks(x, "one task")
	}
	return s.describeTasks(x, fmt.Sprintf("%d tasks", s.tasks))
}

func (s *repartitionStep) check(c *typeChecker, p *path) { s.send(c, p, p.end(s.stepDecl)) }

func (s *repartitionStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	return &rel.Repartition{Shuffle: rel.Shuffle{Exchange: x}, Tasks: s.tasks}
}
