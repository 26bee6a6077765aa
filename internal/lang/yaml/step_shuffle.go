package yaml

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file holds the steps that forward the rows of a batch unchanged, in another order or in other tasks: sort, limit
// and repartition.

// forwardStep is the part that these steps share.
type forwardStep struct {
	*stepDecl
	by *node // the fields that rows are partitioned by; nil for none
}

func newForwardStep(st *stepDecl, by *node) forwardStep {
	st.fields = by.texts()
	return forwardStep{stepDecl: st, by: by}
}

// send ends a path at the step's operator.
func (s *forwardStep) send(c *typeChecker, p *path, end rel.Exit) *rel.Input {
	return c.partitionBy(c.operators[s.stepDecl], s.by, p.Env, end)
}

func (s *forwardStep) checkResults(c *typeChecker) {
	c.checkLateness(s.stepDecl, c.operators[s.stepDecl])
	s.continueWith(c)
}

// continueWith checks the steps after the operator, which adds the given fields to the rows.
func (s *forwardStep) continueWith(c *typeChecker, added ...types.Field) {
	c.continueAfter(s.stepDecl, c.b.AfterShuffle(c.operators[s.stepDecl].(rel.Shuffler), "", nil, added...))
}

// describeTasks describes the step for people, with the tasks that take its rows.
func (s *forwardStep) describeTasks(x *stages.Operator, tasks string) string {
	return describeStateless(x, s.op.text(), tasks)
}

// checkLateness checks that the rows which a step forwards can keep their event times.
func (c *typeChecker) checkLateness(st *stepDecl, op rel.Operator) {
	if c.b.MixesLateness(op) {
		c.add(st.at, "give them a "+st.name+" each, in two streams",
			"rows from windows, which are never late, cannot be mixed with source rows in one %s", st.name)
	}
}

func sortKind() stepKind {
	return stepKind{
		field: &field{
			name: "sort", kind: kindList, item: &field{kind: kindString}, operator: true, example: "sort: [amount desc, id]",
			doc: "Stably sorts each batch by these fields, ascending unless `desc`. Null is smallest; NaN is the largest number.",
		},
		role: roleShuffle,
		parse: func(_ *modeler, st *stepDecl, _ *node) stepOp {
			return &sortStep{forwardStep: newForwardStep(st, nil), order: orderOf(st, st.n)}
		},
	}
}

// ordering is a list of fields, each with its direction.
type ordering struct {
	n          *node
	fields     []string
	descending []bool
}

// orderOf parses a list of "FIELD" and "FIELD desc", and adds the fields to those that the step names.
func orderOf(st *stepDecl, n *node) ordering {
	o := ordering{n: n}
	for _, name := range n.texts() {
		words, descending := strings.Fields(name), false
		if len(words) == 2 && (words[1] == "desc" || words[1] == "asc") {
			name, descending = words[0], words[1] == "desc"
		}
		o.fields, o.descending = append(o.fields, name), append(o.descending, descending)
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
			hint := keyHint(name, p.Env)
			if strings.ContainsAny(name, " -()") {
				hint = "write FIELD or FIELD desc; to sort by an expression, set a field to it first"
			}
			c.add(o.n.list[i].at, hint, "there is no field %s here", name)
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
	c.takeAsEvents(s.stepDecl, p)
	in := s.send(c, p, p.end(s.stepDecl))
	in.Order = s.order.columns(c, p)
}

func limitKind() stepKind {
	return stepKind{
		field: &field{
			name: "limit", kind: kindInt, min: 1, operator: true, example: "limit: {rows: 3, per: [customer]}",
			doc: "Keeps the first N rows of each batch.",
			enumOr: &field{kind: kindObject, fields: []*field{
				{name: "rows", kind: kindInt, min: 1, required: true, doc: "The rows to keep per batch."},
				{name: "per", kind: kindList, item: &field{kind: kindRef}, def: "none: one group", example: "per: [customer]", doc: "Applies the limit per combination of these fields. Null is a distinct value."},
			}},
		},
		role: roleShuffle,
		parse: func(_ *modeler, st *stepDecl, _ *node) stepOp {
			return &limitStep{forwardStep: newForwardStep(st, st.n.get("per")), rows: cmp.Or(st.n.get("rows"), st.n).num}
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
	c.takeAsEvents(s.stepDecl, p)
	s.send(c, p, p.end(s.stepDecl))
}

func (s *limitStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	return &rel.Limit{Shuffle: rel.Shuffle{Exchange: x}, Rows: s.rows}
}

// defaultTasks is how many tasks a repartition spreads rows over.
const defaultTasks = 16

func repartitionKind() stepKind {
	return stepKind{
		field: &field{
			name: "repartition", kind: kindEnum, enum: []string{"shuffle", "global"}, operator: true, example: "repartition: {by: [user], into: 8}",
			doc: "Changes the parallelism of later steps. `shuffle` spreads rows evenly over 16 tasks; `global` sends all to one. Affects only row order.",
			enumOr: &field{kind: kindObject, fields: []*field{
				{name: "by", kind: kindList, item: &field{kind: kindRef}, def: "none: `shuffle`", example: "by: [user]", doc: "Rows with equal values go to the same task."},
				{name: "into", kind: kindInt, min: 1, def: "16", doc: "The number of tasks, at most 256."},
			}},
		},
		role: roleShuffle,
		parse: func(b *modeler, st *stepDecl, _ *node) stepOp {
			s := &repartitionStep{forwardStep: newForwardStep(st, st.n.get("by")), tasks: defaultTasks}
			switch into := st.n.get("into"); {
			case into != nil && into.num > plan.DefaultShards:
				b.add(into.at, "", "into is at most %d", plan.DefaultShards)
			case into != nil:
				s.tasks = int(into.num)
			case st.n.text == "global":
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
