// Package stages cuts a relational plan into the work of tasks.
//
// A plan's nodes refer to their inputs, but rows are pushed the other way. A Stage is the tree of steps that the rows of
// one source or operator pass through within a task. Each leaf is an output of the plan, or hands the rows to an
// Operator, which starts the next stage.
//
//	Stage of a source: Filter, Project, ... -> Operator -> Stage: Filter, ... -> Write
package stages

import (
	"iter"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// Graph is the stages of a pipeline, or of one of its queries.
type Graph struct {
	Sources   []*Stage    // in the order of rel.Flow.Sources
	Operators []*Operator // in the order of rel.Flow.Operators
	Queries   []*Graph    // in the order of rel.Plan.Queries

	FailsViews  bool // true if any source sets rel.Scan.FailsViews
	failureSlot int  // the index of the first exchange after the operators' exchanges
}

// Stage is the work of one kind of task.
type Stage struct {
	rel.Properties // describe the rows that enter the stage

	Scan  *rel.Scan // the source whose records the stage reads, or nil
	After *Operator // the operator whose results the stage reads, or nil
	Steps []*Step   // each takes all rows, in this order
	// Parallel limits how many of its tasks run at once; 0 means no limit.
	Parallel int
}

// Step is a node of the plan, or one input of an operator, within a stage.
type Step struct {
	Node rel.Node
	// Next are the steps that take its rows, in order. If To is set, they take only the rows that are late for it.
	Next []*Step

	// These are set if Node is an operator.
	To        *Operator
	Input     *rel.Input
	Rows      rel.Properties // the properties of the input's rows
	LateInput *rel.Input     // the matching input of To.Late, if there is one
}

// Uses lists what the step reads. For an operator, that is only what this input sends.
func (s *Step) Uses() rel.Uses {
	if s.Input == nil {
		return s.Node.Uses()
	}
	u := rel.Uses{Columns: slices.Concat(s.Input.Key, s.Input.Order, s.Input.Identity, s.Input.Fields), Exprs: s.Input.Exprs()}
	if s.LateInput != nil {
		u.Columns = append(u.Columns, s.LateInput.Fields...)
	}
	return u
}

// All yields the steps of the stage, each before those that follow it.
func (s *Stage) All() iter.Seq[*Step] { return func(yield func(*Step) bool) { walk(s.Steps, yield) } }

func walk(steps []*Step, yield func(*Step) bool) bool {
	return !slices.ContainsFunc(steps, func(s *Step) bool { return !yield(s) || !walk(s.Next, yield) })
}

// Operator is an operator of the plan with the exchanges that it runs in.
type Operator struct {
	Node          rel.Operator
	*rel.Exchange // the result of Node.Base

	Index int // the position in Graph.Operators
	// Slot is the index of the exchange that takes its input. The exchange of its Retractor comes before that, and so
	// do the one for distinct values and the others of a table of change events. A rel.Dedup has a second exchange after it,
	// and so does an aggregate that holds back early results.
	Slot int

	Entries []*Step  // the step of each of its inputs
	Feeders []*Stage // the stages of those steps
	Next    *Stage   // nil if nothing reads the results
	// TimeSources are the indices of the sources whose watermarks close its windows, expire its rows and make rows late.
	// For a lookup as of a time they are those of the table, and AllTimeSources adds those of the rows.
	TimeSources, AllTimeSources []int
	// DownstreamLateness is the longest allowed lateness of the first windows that its results reach.
	DownstreamLateness time.Duration

	// Retracted is true if it receives retractions. It has a Retractor unless they are recomputed: see Recomputes.
	Retracted bool
	Producers []*Operator // the operators that produce its updating inputs, sorted by name
	NeedsCopy string      // see rel.Deriver.NeedsCopy
	Retractor *Retractor
	Followers []*Retractor // the retractors that track its results

	// Revocable is true for a view, for a sink that can be held, for a state that only lookups with a Guard read, and for
	// an operator whose results reach only those, as updating rows.
	Revocable bool
	Failures  *Failures // nil if a failing row is a bad record
	Guard     *Guard    // nil unless it is a lookup in current rows under fail_view

	Late *Operator // the operator for rel.Aggregate.Late
	In   *Operator // the operator for rel.StateLookup.In
	// Shared is the index of rel.Join.Shared.
	Shared *Operator
	// Retracts is rel.Deriver.Retracts of an aggregate. FiltersDistinct is true if the values of count_distinct pass
	// through an exchange of their own instead, which turns the first occurrence of a value in a group into a count of one.
	Retracts, FiltersDistinct bool
	// HidesOpen is plan.State.HidesOpen of an aggregate. With sliding windows, the exchange before Slot then holds the open
	// ones.
	HidesOpen bool
	// Relayed is true for an aggregate with tumbling or sliding windows and for a table, if they retract. An exchange before
	// Slot then takes the changes, and relays the resulting rows to that of the state.
	Relayed bool
	// ExpiresRows is true for a table or a top-N that retracts, if its input rows have a TTL. A further exchange then comes
	// first, and retracts them when they expire.
	ExpiresRows bool
	// Stamped is that of a rel.Latest or a rel.Dedup. The exchange before Slot then takes the rows, and drops those that
	// are overtaken.
	Stamped bool
}

// IsJoinIndex reports whether the operator is a rel.JoinIndex. It is false for nil.
func (x *Operator) IsJoinIndex() bool {
	if x == nil {
		return false
	}
	_, is := x.Node.(*rel.JoinIndex)
	return is
}

// HidesSlides reports whether the operator is an aggregate that hides open sliding windows.
func (x *Operator) HidesSlides() bool {
	return x.HidesOpen && !x.Node.(*rel.Aggregate).Windows.Keyed()
}

// DistinctSlot returns the index of the exchange for the values of count_distinct. It requires FiltersDistinct.
func (x *Operator) DistinctSlot() int {
	if x.HidesSlides() {
		return x.Slot - 2
	}
	return x.Slot - 1
}

// InputSlot is ChangeSlot, except that it returns the exchange of the stamps if there is one.
func (x *Operator) InputSlot() int {
	if x.Stamped {
		return x.Slot - 1
	}
	return x.ChangeSlot()
}

// ChangeSlot returns the index of the exchange to which the operator's changes are sent.
func (x *Operator) ChangeSlot() int {
	slot := x.Slot
	if x.Relayed {
		slot--
	}
	if x.ExpiresRows {
		slot--
	}
	return slot
}

// Recomputes reports whether the step must also run over the old rows of its stage's operator, because it leads to an
// operator that keeps no copy of them.
func (s *Step) Recomputes() bool {
	if s.To != nil {
		return s.To.Retracted && s.To.Retractor == nil && s.Rows.Updating()
	}
	return slices.ContainsFunc(s.Next, (*Step).Recomputes)
}

// TakesEmptyTotal reports whether the step gets the row of a total without input rows. It does if it leads to an operator
// that takes its rows back when they are replaced, to a reader, who sees only current rows, or to a sink that asks for it.
func (s *Step) TakesEmptyTotal() bool {
	write, writes := s.Node.(*rel.Write)
	switch _, answers := s.Node.(*rel.Answer); {
	case writes:
		return write.TakesEmptyTotal
	case s.To == nil:
		return answers || slices.ContainsFunc(s.Next, (*Step).TakesEmptyTotal)
	case s.To.Retracted || !s.Rows.Updating():
		return s.Rows.Updating()
	}
	return s.To.Next != nil && slices.ContainsFunc(s.To.Next.Steps, (*Step).TakesEmptyTotal) // it forwards the rows
}

// AfterTotal reports whether the stage reads a stored aggregate that always has one row.
func (s *Stage) AfterTotal() bool {
	if s.After == nil {
		return false
	}
	a, ok := s.After.Node.(*rel.Aggregate)
	return ok && a.Total && a.State != nil
}

// Reads reports whether a step of the stage reads a column.
func (s *Stage) Reads(column rel.ColumnID) bool {
	for step := range s.All() {
		if slices.Contains(step.Uses().All(), column) {
			return true
		}
	}
	return false
}

// Recomputes reports whether Step.Recomputes is true for one of the stage's steps. It is false for a nil stage.
func (s *Stage) Recomputes() bool {
	return s != nil && slices.ContainsFunc(s.Steps, (*Step).Recomputes)
}

// Retractor stands in front of an operator that receives retractions. It stores the rows that the operator has
// received, so that it can take them back.
type Retractor struct {
	Name      string      // the name of its state
	Slot      int         // the index of its exchange
	Producers []*Operator // sorted by name
	OfEvents  bool        // the operator is a rel.Events
	Forgets   bool        // the operator drops rows when they expire or their window closes
}

// Cut returns the stages of a valid plan.
func Cut(p *rel.Plan) *Graph {
	c := cutter{operators: map[rel.Operator]*Operator{}, stages: map[rel.Node]*Stage{}, steps: map[rel.Node]*Step{}}
	g := c.cut(&p.Flow)
	for _, q := range p.Queries {
		g.Queries = append(g.Queries, c.cut(&q.Flow))
	}
	return g
}

type cutter struct {
	rel.Deriver
	operators map[rel.Operator]*Operator
	stages    map[rel.Node]*Stage // by the node that they start with
	steps     map[rel.Node]*Step
	exits     map[int]*Step // by rel.Exit.Path
}

// exit is a step that ends a path.
type exit struct {
	*rel.Exit
	step *Step
}

func (c *cutter) cut(f *rel.Flow) *Graph {
	g := new(Graph)
	for _, s := range f.Sources {
		g.Sources = append(g.Sources, c.stage(s))
	}
	var exits []exit
	slot := 0
	for i, op := range f.Operators {
		x := c.operator(op, i, f)
		g.Operators = append(g.Operators, x)
		slot = x.assignSlots(slot)
		for n, in := range x.Inputs {
			s := &Step{Node: op, To: x, Input: in, Rows: c.Of(in.From)}
			if x.Late != nil {
				s.LateInput = x.Late.Inputs[n]
			}
			x.Entries = append(x.Entries, s)
			exits = append(exits, exit{&in.Exit, s})
		}
	}
	for _, out := range f.Outputs {
		exits = append(exits, exit{out.End(), &Step{Node: out}})
	}
	sorting.Sort(exits, func(a, b exit) int { return a.Path - b.Path })
	c.exits = map[int]*Step{}
	for _, e := range exits {
		c.exits[e.Path] = e.step
	}
	for _, e := range exits {
		s := c.attach(e.step, e.From)
		if e.Parallel > 0 && (s.Parallel == 0 || e.Parallel < s.Parallel) {
			s.Parallel = e.Parallel
		}
		if to := e.step.To; to != nil && !slices.Contains(to.Feeders, s) {
			to.Feeders = append(to.Feeders, s)
			if to.Late != nil {
				to.Late.Feeders = to.Feeders
			}
		}
	}
	g.failureSlot = slot
	g.noteDownstreamLateness()
	g.trackFailures(&c.Deriver)
	return g
}

// sourcesOf returns the indexes of the sources that feed an operator.
func (c *cutter) sourcesOf(op rel.Operator, f *rel.Flow) (sources []int) {
	names := c.Of(op).Sources
	for i, s := range f.Sources {
		if slices.Contains(names, s.Source) {
			sources = append(sources, i)
		}
	}
	return sources
}

// operator returns a new Operator. The operators that feed it must have been created already.
func (c *cutter) operator(op rel.Operator, index int, f *rel.Flow) *Operator {
	x := &Operator{Node: op, Exchange: op.Base(), Index: index}
	c.operators[op] = x
	if goesByEventTime(op) {
		x.TimeSources = c.sourcesOf(op, f)
	}
	x.Retracted, x.NeedsCopy = c.Retracted(op), c.NeedsCopy(op)
	if x.Retracted {
		for _, p := range c.Producers(op) {
			x.Producers = append(x.Producers, c.operators[p])
		}
	}
	if x.Retracted && (x.KeepsCopy || x.NeedsCopy != "") {
		_, events := op.(*rel.Events)
		x.Retractor = &Retractor{Name: CopyName(op), Producers: x.Producers, OfEvents: events}
		x.Retractor.Forgets = x.Forgets > 0 || c.FollowsWindows(op)
		for _, p := range x.Producers {
			p.Followers = append(p.Followers, x.Retractor)
		}
	}
	switch op := op.(type) {
	case *rel.Aggregate:
		x.Retracts = c.Retracts(op)
		x.Relayed = x.Retracts && op.Windows.Fixed() != nil
		x.FiltersDistinct = !x.Retracts && op.CountsDistinct()
		x.HidesOpen = !x.Retracts && op.Windows != nil && op.Windows.HidesOpen
		if op.Late != nil {
			x.Late = c.operator(op.Late, index, f)
			c.stage(op.Late)
		}
	case *rel.Latest:
		x.Retracts = x.Retracted
		x.Relayed = x.Retracted
		x.Stamped = op.Stamped
		x.ExpiresRows = x.Retracted && x.State.TTL != nil
	case *rel.Dedup:
		x.Stamped = op.Stamped
	case *rel.Join:
		if op.Shared != nil {
			at := slices.IndexFunc(f.Operators, func(o rel.Operator) bool { return o.Base().Name == op.Shared.Index })
			x.Shared = c.operators[f.Operators[at]]
		}
	case *rel.TopN:
		x.ExpiresRows = x.State.TTL != nil && !op.Spaced
	case *rel.StateLookup:
		x.In = c.operators[op.In]
		if op.AsOf() {
			x.TimeSources, x.AllTimeSources = x.In.TimeSources, c.sourcesOf(op, f)
		}
	default:
	}
	return x
}

// goesByEventTime reports whether watermarks affect what an operator does.
func goesByEventTime(op rel.Operator) bool {
	if s := op.Base().State; s == nil || s.TTL != nil {
		return s != nil && s.TTL.ByEventTime()
	}
	switch op := op.(type) {
	case *rel.Aggregate:
		return op.Windows.ByEventTime()
	case *rel.Latest:
		return op.History > 0
	case *rel.Join:
		return op.Interval() || op.Retention > 0
	case *rel.Over:
		return op.ByEventTime() || op.Retention > 0
	case *rel.TopN:
		return op.Closes != nil || op.Ends != nil
	default:
		return false
	}
}

// WithCopies returns a plan in which the operators with the named copies keep them.
func WithCopies(p *rel.Plan, copies []string) *rel.Plan {
	if len(copies) == 0 {
		return p
	}
	return p.Rewrite(func(n rel.Node) rel.Node {
		if op, ok := n.(rel.Operator); ok && op.Base().State != nil {
			op.Base().KeepsCopy = slices.Contains(copies, CopyName(op))
		}
		return n
	})
}

// CopyName returns the name of the state of the Retractor that an operator with retractions may have.
func CopyName(op rel.Operator) string {
	if s := op.Base().State; s != nil {
		return plan.RoleInputs.Of(s.Name)
	}
	return op.(*rel.Events).Retained
}

// assignSlots numbers the operator's exchanges from the given slot, and returns the slot after them.
func (x *Operator) assignSlots(slot int) int {
	if x.Retractor != nil {
		x.Retractor.Slot = slot
		slot++
	}
	if x.ExpiresRows {
		slot++
	}
	if x.FiltersDistinct || x.Relayed || x.Stamped {
		slot++
	}
	if x.HidesSlides() {
		slot++
	}
	if l, ok := x.Node.(*rel.Latest); ok && l.Captured && l.Duplicates {
		slot += plan.KeylessExchanges - 1
	} else if ok && l.Captured {
		slot += plan.CaptureExchanges - 1
		if l.Mirrored() {
			slot++
		}
	}
	if l, ok := x.Node.(*rel.Latest); ok && l.Replicated {
		slot++
	}
	x.Slot = slot
	if _, ok := x.Node.(*rel.Dedup); ok {
		slot++
	}
	if a, ok := x.Node.(*rel.Aggregate); ok && a.HoldsEarly() {
		slot++
	}
	return slot + 1
}

// stage returns the stage that starts with a scan or an operator.
func (c *cutter) stage(start rel.Node) *Stage {
	s := c.stages[start]
	if s == nil {
		s = &Stage{Properties: c.Of(start)}
		c.stages[start] = s
		s.Scan, _ = start.(*rel.Scan)
		if op, ok := start.(rel.Operator); ok {
			s.After = c.operators[op]
			s.After.Next = s
		}
	}
	return s
}

// attach adds a step after a node, adds the steps that lead there if they are new, and returns their stage. If the step
// is nil, it only finds the stage.
func (c *cutter) attach(step *Step, from rel.Node) *Stage {
	add := func(to *[]*Step) {
		if step != nil {
			*to = append(*to, step)
		}
	}
	switch n := from.(type) {
	case *rel.NewValues:
		return c.attach(step, n.From)
	case *rel.Late:
		add(&c.exits[n.Path].Next)
		return c.attach(nil, n.From)
	case rel.RowStep:
		if step == nil {
			return c.attach(nil, n.Own().From)
		}
		if known := c.steps[n]; known != nil {
			add(&known.Next)
			return c.attach(nil, n.Own().From)
		}
		c.steps[n] = &Step{Node: n, Next: []*Step{step}}
		return c.attach(c.steps[n], n.Own().From)
	default:
		s := c.stage(from)
		add(&s.Steps)
		return s
	}
}
