package vecop

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/early"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/keytypes"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Compile returns a new physical plan with the sources, exchanges, sinks, static tables and queries of a relational one.
// The front end adds the name, the text, the definition and the settings.
func Compile(logical *rel.Plan, names *catalog.Catalog) *plan.Plan {
	g, c := stages.Cut(logical), newCompiler(names, logical)
	c.noteFailurePolicy(g)
	c.ordering = newOrdering(g, names.Sinks)
	var keyPairs []*keytypes.Pair
	keyPairs, c.watchedKeys = watchedKeys(g)
	p := &plan.Plan{Computation: plan.Computation{Exchanges: c.exchanges(g), Copies: stored.Copies(g)}}
	for _, s := range g.Sources {
		src := names.Sources[s.Scan.Source].Connector
		src.NewTask = func() plan.Task { return c.newTask(s) }
		src.Parallel, src.Fields = s.Parallel, decode.FieldsOf(c.format(s.Scan), s.Scan.Columns)
		src.OrderMatters = c.ordering.sources[s.Scan.Source].OrderMatters
		src.Stamped = !src.ReadsFiles && sendsStamps(g, s.Scan.Source)
		if src.Received != nil {
			c.replicate(&src, s, g)
		}
		p.Sources = append(p.Sources, &src)
	}
	p.SinksAwaitWatermarks = g.SinksAwaitWatermarks()
	p.RetractsByZoneRules = g.RetractsByZoneRules()
	linkAsOf(g, p)
	c.markTombstones(g, p)
	for _, s := range names.Sinks {
		p.Sinks = append(p.Sinks, new(s.Connector))
	}
	c.ordering.apply(g, p)
	for _, t := range logical.Tables {
		table, format := names.Tables[t.Name].Connector, names.Tables[t.Name].Format
		table.Fields = decode.FieldsOf(format, t.Columns)
		table.Build = func(parts []plan.StaticPart) (any, error) { return buildStaticTable(t, format, parts) }
		p.Statics = append(p.Statics, &table)
	}
	for i, q := range logical.Queries {
		p.Queries = append(p.Queries, c.query(q, g.Queries[i]))
	}
	slices.SortFunc(p.Queries, func(a, b *plan.Query) int { return strings.Compare(a.Name, b.Name) })
	for _, x := range g.Operators {
		if x.State != nil {
			p.Exchanges[x.ChangeSlot()].OwnState().Untyped = stored.UntypedOf(x)
		}
	}
	keytypes.Install(p, keyPairs)
	return p
}

// compiler holds what all tasks of a pipeline, or of a query, share.
type compiler struct {
	catalog   *catalog.Catalog
	tables    []*rel.Table
	costs     *stageCosts
	ordering  ordering
	arguments *catalog.Format         // of a query; nil in a pipeline
	needs     func(*stages.Step) bool // selects the steps that run; nil for all
	retracts  bool                    // the tasks take the old rows of an operator, and send retractions
	closedBy  map[string]int64        // plan.FillStep.Watermarks

	watchedKeys map[*stages.Operator][]watchedKey // nil in a fill

	failsViews bool // see stages.Graph
	blames     bool // what happens to a failing row can depend on the operators that it was going to
}

func newCompiler(names *catalog.Catalog, logical *rel.Plan) compiler {
	return compiler{catalog: names, tables: logical.Tables, costs: new(stageCosts)}
}

// format returns the format of the records that a scan reads. It is nil if the scan is of an earlier plan, and its source
// has since been removed or renamed. Such a plan reads only stored rows: see FillPlanner.Copies.
func (c compiler) format(s *rel.Scan) *catalog.Format {
	if c.arguments != nil {
		return c.arguments
	}
	if source := c.catalog.Sources[s.Source]; source != nil {
		return source.Format
	}
	return nil
}

func (c compiler) exchanges(g *stages.Graph) []*plan.Exchange {
	var all []*plan.Exchange
	var lasts []int
	for _, x := range g.Operators {
		states := stored.Of(x)
		if x.Retractor != nil {
			all = append(all, updating.NewRetractor(plan.RoleInputs.Of(x.Name), states.Retractor, x.ChangeSlot(), retractionsFirst(x)))
			if x.Forgets > 0 {
				updating.WithExpiry(all[len(all)-1], stored.Expiry(x))
			}
			if x.KeepsFailures() {
				updating.WithFailures(all[len(all)-1], x.Failures.Slot)
			}
		}
		if x.ExpiresRows {
			all = append(all, ttl.BeforeOperator(states.Rows, *x.State.TTL, x.ChangeSlot()+1))
			all[len(all)-1].OwnState().TimeSources = x.TimeSources
		}
		all = append(all, c.exchangesOf(x, states)...)
		all[x.Slot].KeyColumns = keyColumnsOf(x.Node)
		e := all[len(all)-1]
		if x.Next.Recomputes() {
			e.Retract = c.retracting(x, states)
		}
		if x.Next != nil && x.Next.Parallel > 0 && (e.Parallel == 0 || x.Next.Parallel < e.Parallel) {
			e.Parallel = x.Next.Parallel
		}
		lasts = append(lasts, len(all)-1)
	}
	for i, x := range g.Operators {
		all[lasts[i]].SharesTasks = sharesTasks(x, all[lasts[i]], all)
	}
	linkExchanges(g, all, lasts)
	markLookedUp(g, all, lasts)
	markDeletable(g, all, lasts)
	return append(all, failureExchanges(g, lasts)...)
}

// retracting returns the plan.Exchange.Retract of an operator. Its tasks are like those of the stage after the operator,
// but have only the steps that lead to operators without a copy.
func (c compiler) retracting(x *stages.Operator, states stored.States) func() plan.StageTask {
	unfollowed, needs := *x, c.needs
	unfollowed.Followers = nil
	c.retracts, c.needs = true, func(s *stages.Step) bool { return s.Recomputes() && (needs == nil || needs(s)) }
	all := c.exchangesOf(&unfollowed, states)
	return all[len(all)-1].Next
}

// exchangesOf builds the exchanges of an operator, with the tasks of the stage after it.
func (c compiler) exchangesOf(x *stages.Operator, states stored.States) []*plan.Exchange {
	e, rows := plan.NewExchange(x.Name, nil), states.Rows
	e.NullKeys = x.NullKeys
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		e = c.aggregateExchange(x, op)
		own := []*plan.Exchange{e}
		if op.HoldsEarly() {
			own = append(own, early.Insert(e, x.Slot+1, op.Windows.EarlyInterval()))
		}
		if x.Relayed {
			return slices.Insert(own, 0, stored.Retracting(x, op).InstallWindowed(e, x.Slot, op.WindowLabel))
		}
		var helpers []*plan.Exchange
		if x.FiltersDistinct {
			helpers = append(helpers, c.distinctExchange(x, op, states, e))
		}
		if x.HidesSlides() {
			helpers = append(helpers, sliding.NewExchange(e.Rows(), x.Slot))
		}
		return append(helpers, own...)
	case *rel.Latest:
		e = c.latestExchange(x, op, rows)
		if op.Replicated {
			return c.replicaOf(x).Install(e)
		}
		if op.Captured {
			return stored.Capture(e, x, op)
		}
		if x.Relayed {
			return []*plan.Exchange{upsert.BeforeTable(rows, x.Slot, upsert.Operator{Versions: op.History > 0}), e}
		}
		if x.Stamped {
			return []*plan.Exchange{stampsExchange(x, &stamps.Table{HasHistory: op.History > 0}), e}
		}
	case *rel.Join:
		c.join(e, x, op, rows)
	case *rel.JoinIndex:
		join.InstallSharedIndex(e, rows, join.SharedIndex{Retired: op.Retired, NullsDistinct: op.NullsDistinct})
	case *rel.TopN:
		topn.Install(e, rows, stored.TopN(x, op))
		if op.Closes != nil || op.Ends != nil {
			st := e.OwnState()
			st.TimeSources = x.TimeSources
			st.Reach = int64(op.Spread)
			st.Delay = int64(op.Spread)
			st.Withholds = true
		}
		e.Next = func() plan.StageTask {
			return &topStage{shuffleStage: c.newShuffleStage(x), sortValues: len(op.Order.Descending), closes: op.Closes}
		}
	case *rel.Over:
		c.over(e, x, op, rows)
	case *rel.Track:
		c.track(e, x, op, rows)
	case *rel.Dedup:
		return c.dedupExchanges(x, op, rows)
	case *rel.Events:
		c.events(e, x, rows)
	case *rel.View:
		view.Install(e, stored.ViewRows(x), rows, x.Forgets)
	case *rel.StateLookup:
		if op.AsOf() {
			if x.Retracted {
				asof.InstallFollow(e, rows, stored.Horizon(x))
			} else {
				asof.InstallWait(e, rows)
			}
			table := stored.Of(x.In)
			e.OwnState().TimeSources = x.TimeSources
			e.Next = func() plan.StageTask { return &asOfStage{lookupStage: c.newLookupStage(x, op), table: table} }
			break
		}
		e.Kind = &plan.Lookup{State: x.In.State.Name, Guard: lookupGuard(x)}
		e.Next = func() plan.StageTask { return c.newLookupStage(x, op) }
	case *rel.Sort:
		e.Next = func() plan.StageTask {
			return &forwardStage{shuffleStage: c.newShuffleStage(x), descending: op.Order.Descending}
		}
	case *rel.Limit:
		e.Next = func() plan.StageTask { return &forwardStage{shuffleStage: c.newShuffleStage(x), limit: op.Rows} }
	case *rel.Repartition:
		e.Kind = &plan.Shuffle{Divisible: true}
		e.Next = func() plan.StageTask { return &forwardStage{shuffleStage: c.newShuffleStage(x)} }
	case *rel.LateRows:
		panic("vecop: the late rows of " + op.Name + " have no exchange of their own")
	}
	return []*plan.Exchange{e}
}

// expire makes the rows of an exchange expire if the operator's state has a TTL.
func expire(e *plan.Exchange, x *stages.Operator) {
	if t := x.State.TTL; t != nil {
		ttl.Install(e, t.After, t.Clock).TimeSources = x.TimeSources
	}
}

func (c compiler) latestExchange(x *stages.Operator, l *rel.Latest, rows state.Schema) *plan.Exchange {
	e := plan.Table(x.Name, rows)
	if x.Next != nil {
		e.OwnState().Emit = stored.WithDeletes(x, plan.EmitUpdates)
		e.Next = func() plan.StageTask { return c.newLatestStage(x) }
	}
	if !l.Captured && !x.Relayed {
		expire(e, x)
	}
	if l.History > 0 && !x.Relayed {
		asof.InstallHistory(e, l.History, l.Captured).TimeSources = x.TimeSources
	}
	return e
}

func (c compiler) events(e *plan.Exchange, x *stages.Operator, rows state.Schema) {
	if x.State != nil {
		stored.InstallEvents(e, x, rows)
	}
	e.Next = func() plan.StageTask {
		s := &eventsStage{shuffleStage: c.newShuffleStage(x), keyed: len(x.Key) > 0}
		s.showsRows = true
		return s
	}
}

func (c compiler) join(e *plan.Exchange, x *stages.Operator, j *rel.Join, rows state.Schema) {
	if j.State == nil {
		e.Next = func() plan.StageTask { return &batchJoinStage{shuffleStage: c.newShuffleStage(x), join: j} }
		return
	}
	var newCondition func() join.Condition
	if j.Condition != nil {
		newCondition = func() join.Condition { return c.newJoinCondition(x, j).Matches }
	}
	stored.InstallJoin(e, x, rows, newCondition)
	e.Next = func() plan.StageTask { return c.newPairStage(x) }
	if len(x.Followers) > 0 {
		e.Next = func() plan.StageTask { return &unboundedJoinStage{shuffleStage: c.newShuffleStage(x)} }
	}
}

func (c compiler) aggregateExchange(x *stages.Operator, a *rel.Aggregate) *plan.Exchange {
	merge := aggcell.Merger(a.ValueColumns())
	e := plan.NewExchange(a.Name, merge)
	if a.State != nil {
		d := stored.Persistent(x, a)
		d.Merge = merge
		d.Lists = a.HasLists()
		d.Mergeable = a.Mergeable()
		d.Appends = a.HasLists() && a.Blind
		if !x.Retracts {
			d.Zero = func() []byte { return stored.ZeroCells(a.Values) }
		}
		if a.Late != nil {
			d.Late = func() aggregate.LateRows { return aggregate.ForwardLate }
		}
		e = d.Exchange(a.Name)
		e.Rows().Reach = int64(a.Reach)
		switch {
		case x.Relayed:
		case x.Retracts && a.Windows != nil:
			stored.Retracting(x, a).InstallKeyed(e, aggregate.Keyed{
				Windows: a.Windows, Step: a.WindowLabel, ForwardsLate: a.Late != nil, OnlyFull: a.OnlyFull,
			})
		case x.Retracts:
			stored.Retracting(x, a).Install(e, e.Rows()).TimeSources = x.TimeSources
		default:
			e.Rows().Derived = x.FiltersDistinct || x.HidesSlides()
			expire(e, x)
		}
	}
	switch {
	case a.Total && a.State == nil:
		e.WithoutRows = func() (plan.Task, error) { return newEmptyTotalTask(e.Next(), a) }
	case a.Total:
		e.Total = &plan.Total{Key: []byte{}, Eager: !a.WaitsForInput}
	}
	switch {
	case x.Late != nil:
		e.Parallel = x.Late.Next.Parallel
		e.Next = func() plan.StageTask { return c.newSessionStage(x, a) }
	case x.Next != nil:
		e.Next = func() plan.StageTask { return c.newAggregateStage(x, a) }
	}
	return e
}
