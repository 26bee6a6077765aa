package vecop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Compile returns a new plan with the sources, exchanges, sinks, static tables and queries of a finished graph. The
// front end adds the name, the text, the definition and the settings.
func Compile(g *dataflow.Graph) *plan.Plan {
	c := compiler{isTransient: g.IsTransient, memoryLimit: g.MemoryLimit}
	p := &plan.Plan{Exchanges: c.exchanges(g)}
	p.Derive = func(states []string) *plan.Plan { return c.derive(g, states) }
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
	if anyStage(g, expands) {
		p.Correct(plan.Correction{Name: "record-limits", Since: txstate.SemanticsStableDigests})
	}
	if anyStage(g, func(s *dataflow.Stage) bool { return s.KeepsMembers }) {
		p.Correct(plan.Correction{Name: "kept-members", Since: txstate.SemanticsStableDigests})
	}
	slices.SortFunc(p.Queries, func(a, b *plan.Query) int { return strings.Compare(a.Name, b.Name) })
	return p
}

// anyStage reports whether f is true for a stage of g.
func anyStage(g *dataflow.Graph, f func(*dataflow.Stage) bool) bool {
	return slices.ContainsFunc(g.Sources, func(s *dataflow.Source) bool { return f(s.Stage) }) ||
		slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
			return op.Base().Next != nil && f(op.Base().Next)
		})
}

// compiler holds what all tasks of a pipeline, or of a query, share.
type compiler struct {
	isTransient func(error) bool // may be nil
	inQuery     bool
	memoryLimit int64                      // 0 for none
	needs       func(dataflow.Branch) bool // selects the branches that run; nil for all
}

func (c compiler) exchanges(g *dataflow.Graph) []*plan.Exchange {
	var all []*plan.Exchange
	for _, op := range g.Operators {
		x := op.Base()
		if r := x.Retractor; r != nil {
			all = append(all, updating.NewRetractor(x.Name+plan.InputsSuffix, r.Schema, x.Slot, retractionsFirst(x)))
		}
		all = append(all, c.exchangesOf(op)...)
		e := all[len(all)-1]
		if x.Next != nil && x.Next.Parallel > 0 && (e.Parallel == 0 || x.Next.Parallel < e.Parallel) {
			e.Parallel = x.Next.Parallel
		}
	}
	return all
}

// exchangesOf builds the exchanges of an operator, with the tasks of the stage after it.
func (c compiler) exchangesOf(op dataflow.Operator) []*plan.Exchange {
	e := plan.NewExchange(op.Base().Name, nil)
	switch op := op.(type) {
	case *dataflow.Aggregate:
		if e = c.aggregateExchange(op); op.FiltersDistinct() {
			return []*plan.Exchange{distinctExchange(op), e}
		}
	case *dataflow.Latest:
		if e = plan.Table(op.Name, op.State.Schema); op.Next != nil {
			e.State.Emit = op.Emits(plan.EmitUpdates)
			e.Next = func() plan.StageTask {
				return latestStage{c.newStage(&op.Exchange, firstColumns(len(op.Key)+len(op.Values)))}
			}
		}
		if expire(e, op.State); op.History > 0 {
			asof.InstallHistory(e, op.History).TimeSources = op.State.TimeSources
		}
		if op.Captured {
			capture(e)
		}
	case *dataflow.Join:
		c.join(e, op)
	case *dataflow.TopN:
		topn.Install(e, op.State.Schema, topn.Operator{N: op.Rows, Descending: op.Descending, AppendOnly: op.Retractor == nil})
		e.Next = func() plan.StageTask {
			return &topStage{shuffleStage: c.newShuffleStage(op), sortValues: len(op.Descending)}
		}
	case *dataflow.Over:
		c.over(e, op)
	case *dataflow.Dedup:
		return c.dedupExchanges(op)
	case *dataflow.Events:
		if op.State != nil {
			upsert.Install(e, op.State.Schema, *op.Upserts())
		}
		e.Next = func() plan.StageTask {
			s := &eventsStage{shuffleStage: c.newShuffleStage(op), keyed: len(op.Key) > 0}
			s.showsRows = true
			return s
		}
	case *dataflow.StateLookup:
		if op.AsOf() {
			asof.InstallWait(e, op.State.Schema).TimeSources = op.State.TimeSources
			e.Next = func() plan.StageTask { return &asOfStage{lookupStage: c.newLookupStage(op)} }
			break
		}
		e.InOrder, e.Reads = true, op.In.Base().State.Name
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
	return []*plan.Exchange{e}
}

// expire makes the rows of an exchange expire if their state has a TTL.
func expire(e *plan.Exchange, s *dataflow.State) {
	if s.TTL != nil {
		ttl.Install(e, s.TTL.After, s.TTL.Clock).TimeSources = s.TimeSources
	}
}

func (c compiler) join(e *plan.Exchange, j *dataflow.Join) {
	switch {
	case j.Appends():
		join.InstallAppendOnly(e, j.State.Schema)
		e.Next = func() plan.StageTask { return c.newPairStage(j) }
	case j.Unbounded:
		op, clock := join.Unbounded{Pairs: j.Pairs, Outer: j.Outer, Semi: j.Semi}, plan.ClockEvent
		if t := j.State.TTL; t != nil {
			op.TTL, clock = int64(t.After), t.Clock
		}
		rows := join.InstallUnbounded(e, j.State.Schema, op, func() bool { return len(j.Followers) > 0 })
		rows.Clock, rows.TimeSources = clock, j.State.TimeSources
		e.Next = func() plan.StageTask { return &unboundedJoinStage{shuffleStage: c.newShuffleStage(j)} }
	case j.Interval():
		op := join.Interval{Within: int64(j.Within), Between: j.Between, Window: j.Window, Pairs: j.Pairs, Alone: j.Outer}
		join.InstallInterval(e, j.State.Schema, op).TimeSources = j.State.TimeSources
		e.Next = func() plan.StageTask { return c.newPairStage(j) }
	default:
		e.Next = func() plan.StageTask { return &batchJoinStage{shuffleStage: c.newShuffleStage(j), join: j} }
	}
}

func (c compiler) aggregateExchange(a *dataflow.Aggregate) *plan.Exchange {
	merge := agg.Merger(a.ValueColumns())
	e := plan.NewExchange(a.Name, merge)
	if a.State != nil {
		d := a.Aggregation()
		d.Merge, d.Lists, d.Mergeable, d.Appends = merge, a.HasLists(), a.Mergeable(), a.Appends()
		if !a.Retracts() {
			d.Zero = func() []byte { return zeroCells(a.Values) }
		}
		if a.Late != nil {
			d.Late = func() aggregate.LateRows { return aggregate.ForwardLate }
		}
		if e = d.Exchange(a.Name); a.Retracts() {
			a.Retraction().Install(e).TimeSources = a.State.TimeSources
		} else {
			e.Rows().Derived = a.FiltersDistinct()
			expire(e, a.State)
		}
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
