package vecop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/dataflow"
	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/windowop"
)

// Compile returns a new plan with the sources, exchanges, sinks, static tables and queries of a finished graph. The
// front end adds the name, the text, the definition and the settings.
func Compile(g *dataflow.Graph) *plan.Plan {
	c := compiler{isTransient: g.IsTransient}
	p := &plan.Plan{Exchanges: c.exchanges(g)}
	for _, s := range g.Sources {
		src := s.Connector
		src.NewTask = func() plan.Task { return c.newTask(s.Stage) }
		src.Parallel, src.Fields = s.Stage.Parallel, fieldsOf(&s.Format, s.Stage.Root.Columns)
		p.Sources = append(p.Sources, &src)
	}
	for _, s := range g.Sinks {
		p.Sinks = append(p.Sinks, &s)
	}
	for _, t := range g.Tables {
		static := t.Connector
		static.Fields = fieldsOf(&t.Format, t.Columns)
		static.Build = func(parts []plan.StaticPart) (any, error) { return buildTable(t, parts) }
		p.Statics = append(p.Statics, &static)
	}
	for _, q := range g.Queries {
		p.Queries = append(p.Queries, compiler{isTransient: g.IsTransient, inQuery: true}.query(q))
	}
	if correction, applies := numberKeys(g); applies {
		p.Correct(correction)
	}
	slices.SortFunc(p.Queries, func(a, b *plan.Query) int { return strings.Compare(a.Name, b.Name) })
	return p
}

// compiler holds what all tasks of a pipeline, or of a query, share.
type compiler struct {
	isTransient func(error) bool // may be nil
	inQuery     bool
}

func (c compiler) exchanges(g *dataflow.Graph) []*plan.Exchange {
	var all []*plan.Exchange
	for _, op := range g.Operators {
		e, x := c.exchange(op), op.Base()
		if x.State != nil && x.State.TTL != nil {
			windowop.Expire(e, x.State.TTL.After, x.State.TTL.Clock).TimeSources = x.State.TimeSources
		}
		if x.Next != nil && x.Next.Parallel > 0 && (e.Parallel == 0 || x.Next.Parallel < e.Parallel) {
			e.Parallel = x.Next.Parallel
		}
		all = append(all, e)
	}
	return all
}

// exchange builds the exchange of an operator, with the tasks of the stage after it.
func (c compiler) exchange(op dataflow.Operator) *plan.Exchange {
	e := plan.NewExchange(op.Base().Name, nil)
	switch op := op.(type) {
	case *dataflow.Aggregate:
		return c.aggregateExchange(op)
	case *dataflow.Latest:
		return plan.Table(op.Name, op.State.Schema)
	case *dataflow.Join:
		if op.State == nil {
			e.Next = func() plan.StageTask { return &batchJoinStage{shuffleStage: c.newShuffleStage(op), join: op} }
			break
		}
		join := windowop.Join{Within: int64(op.Within), Pairs: op.Pairs, Alone: op.Outer}
		windowop.JoinWithin(e, join, op.State.Schema).TimeSources = op.State.TimeSources
		e.Next = func() plan.StageTask { return &intervalJoinStage{c.newShuffleStage(op)} }
	case *dataflow.StateLookup:
		e.InOrder = true
		e.Next = func() plan.StageTask { return c.newLookupStage(op) }
	case *dataflow.Sort:
		e.Next = func() plan.StageTask {
			return &forwardStage{shuffleStage: c.newShuffleStage(op), descending: op.Descending}
		}
	case *dataflow.Limit:
		e.Next = func() plan.StageTask { return &forwardStage{shuffleStage: c.newShuffleStage(op), limit: op.Rows} }
	case *dataflow.Repartition:
		e.Next = func() plan.StageTask { return &forwardStage{shuffleStage: c.newShuffleStage(op)} }
	case *dataflow.LateRows:
		panic("vecop: the late rows of " + op.Name + " have no exchange of their own")
	}
	return e
}

func (c compiler) aggregateExchange(a *dataflow.Aggregate) *plan.Exchange {
	merge := agg.Merger(a.ValueColumns())
	e := plan.NewExchange(a.Name, merge)
	if a.State != nil {
		d := a.Aggregation()
		d.Merge, d.Mergeable = merge, a.Mergeable()
		d.Zero = func() []byte { return zeroCells(a.Values) }
		if a.Late != nil {
			d.Late = func() windowop.LateRows { return windowop.ForwardLate }
		}
		e = d.Exchange(a.Name)
	}
	switch {
	case a.Late != nil:
		e.Parallel = a.Late.Next.Parallel
		e.Next = func() plan.StageTask { return c.newSessionStage(a) }
	case a.Next != nil:
		e.Next = func() plan.StageTask { return c.newAggregateStage(a) }
	}
	return e
}

// compiled returns the program of an expression that has passed the type check.
func compiled(p *expr.Program, err error) *expr.Program {
	if err != nil {
		panic(fmt.Sprintf("vecop: a checked expression does not compile: %v", err))
	}
	return p
}
