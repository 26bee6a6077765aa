package vecop

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func (c compiler) query(q *rel.Query, g *stages.Graph) *plan.Query {
	c.arguments = catalog.Arguments(q.Params)
	var states, tables []string
	all := slices.Clone(g.Sources)
	for _, x := range g.Operators {
		all = append(all, x.Next)
		if x.In != nil {
			states = append(states, x.In.State.Name)
		}
	}
	for _, s := range all {
		for step := range s.All() {
			if l, ok := step.Node.(*rel.TableLookup); ok {
				tables = append(tables, l.Table.Name)
			}
		}
	}
	return &plan.Query{
		Name: q.Name, Sorted: q.Sorted, States: sortedSet(states), Tables: sortedSet(tables),
		Params: types.StateColumns(q.Params), Columns: types.StateColumns(rel.Fields(q.Outputs[0].(*rel.Answer).Fields)),
		Decode: func(text []byte) (any, error) {
			if err := decode.CheckArguments(q.Params, text); err != nil {
				err = fmt.Errorf("arguments of query %s: %w", q.Name, err)
				return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", err, "")
			}
			return slices.Clone(text), nil
		},
		NewTask: func(args any) plan.Task {
			return &queryTask{task: c.newTask(g.Sources[0]), args: args.([]byte)}
		},
		Exchanges: c.exchanges(g),
		Rows:      decodeAnswer,
	}
}

// Results returns the part of a stream that leads from an operator to an answer. No operator of the graph may have
// Followers.
func Results(logical *rel.Plan, names *catalog.Catalog, x *stages.Operator, to *rel.Answer) plan.StreamPart {
	c := newCompiler(names, logical)
	c.needs = func(s *stages.Step) bool { return s.Reaches(to) }
	all := c.exchangesOf(x, stored.Of(x))
	e := all[len(all)-1]
	if a, ok := x.Node.(*rel.Aggregate); ok && a.HoldsEarly() {
		e = all[len(all)-2]
	}
	return plan.StreamPart{Exchange: e, NewTask: c.afterResults(x)}
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// queryTask passes the arguments of one call through the first stage of a query.
type queryTask struct {
	*task
	args []byte
}

// Process implements plan.Task. The executor does not call it for a query.
func (t *queryTask) Process(*batch.Chunk) error { panic("vecop: a query takes no records") }

// End implements plan.Task.
func (t *queryTask) End() error {
	call := &batch.Chunk{Records: []batch.Record{{Value: t.args, Timestamp: txstate.NoTime}}}
	if err := t.task.Process(call); err != nil {
		return err
	}
	return t.task.End()
}

// emptyTotalTask passes the aggregate of no rows through the stage after a query's total.
type emptyTotalTask struct {
	plan.StageTask
	cells []byte
}

func newEmptyTotalTask(next plan.StageTask, a *rel.Aggregate) (plan.Task, error) {
	cells, err := aggcell.ZeroSums(stored.ZeroCells(a.Values))
	return &emptyTotalTask{next, cells}, err
}

// Process implements plan.Task. The executor does not call it for a query.
func (*emptyTotalTask) Process(*batch.Chunk) error { panic("vecop: a query takes no records") }

// End implements plan.Task.
func (t *emptyTotalTask) End() error {
	if err := t.Row(nil, plan.AppendVacant(nil, t.cells)); err != nil {
		return err
	}
	return t.StageTask.End()
}

// answerStep encodes the rows of a query's answer. Only one path leads to it, so it is its own collector.
type answerStep struct {
	t       *task
	columns []*vec.Column
	rows    [][]byte
}

func newAnswer(at site, d *rel.Answer) *answerStep {
	return collectorOf(at.t, d, func() *answerStep { return &answerStep{t: at.t, columns: at.f.columns(rel.IDs(d.Fields))} })
}

func (s *answerStep) begin(*plan.TaskContext) { s.rows = nil }

func (s *answerStep) run(sel []int32) []int32 {
	for _, i := range sel {
		s.rows = append(s.rows, vec.AppendRow(nil, s.columns, int(i)))
	}
	return nil
}

func (*answerStep) endBlock() {}

func (s *answerStep) end() error {
	if len(s.rows) > 0 {
		s.t.tc.Persist[0] = s.rows
	}
	return nil
}
