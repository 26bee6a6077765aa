package dataflow

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/plan"
)

// Graph is a pipeline, or one query of a pipeline.
type Graph struct {
	Sources   []*Source   // sorted by name
	Tables    []*Table    // sorted by name
	Operators []Operator  // each is fed only by sources and by operators before it
	Sinks     []plan.Sink // sorted by name
	Queries   []*Query

	// IsTransient reports whether the error of a user's function fails the attempt instead of the record. If it is nil,
	// no error does.
	IsTransient func(error) bool
	// MemoryLimit is the pipeline's own limit in bytes; 0 if it has none.
	MemoryLimit int64
}

// Query is a graph that runs on request against committed states. Its only source is the arguments of the call, and
// one of its branches ends in an Answer. Its operators keep no state.
type Query struct {
	Graph
	Name    string
	Lines   []string // describe the query for people
	Columns []Field  // of the answer
	Sorted  bool     // the query specifies the order of the answer's rows
	// ReadsStates and ReadsTables name what the query looks rows up in, sorted.
	ReadsStates, ReadsTables []string
}

// Params returns the arguments of the query.
func (q *Query) Params() []Field { return q.Sources[0].Format.Types }

// Add appends an operator and, if it emits rows, creates the stage after it.
func (g *Graph) Add(op Operator) {
	x := op.Base()
	x.Index = len(g.Operators)
	g.Operators = append(g.Operators, op)
	if op.emits() {
		x.Next = newStage(nil, op)
	}
}

// Finish completes a graph whose stages are all filled. It marks every column that a used column is computed from, and
// derives the schemas and time sources of the states.
func (g *Graph) Finish() {
	for _, q := range g.Queries {
		q.Finish()
	}
	// Column use flows upstream, so later operators come first.
	for _, op := range slices.Backward(g.Operators) {
		if next := op.Base().Next; next != nil {
			markUsed(next.Branches)
		}
		op.finish(g)
	}
	for _, s := range g.Sources {
		markUsed(s.Stage.Branches)
	}
	slot := 0
	for _, op := range g.Operators {
		x := op.Base()
		if x.Retractor != nil {
			x.Retractor.describeIdentities()
			x.Retractor.Slot = slot
			slot++
		}
		if a, ok := op.(*Aggregate); ok && a.FiltersDistinct() {
			slot++
		}
		x.Slot = slot
		if slot++; isDedup(op) {
			slot++
		}
	}
}

func isDedup(op Operator) bool {
	_, ok := op.(*Dedup)
	return ok
}

// sourcesOf returns the indices of the sources whose records reach an exchange.
func (g *Graph) sourcesOf(x *Exchange) []int {
	var all []int
	if l, ok := g.Operators[x.Index].(*StateLookup); ok && l.AsOf() { // its rows leave when the table's watermark lets them
		all = g.sourcesOf(l.In.Base())
	}
	for _, in := range x.Inputs {
		if in.After != nil {
			all = append(all, g.sourcesOf(in.After.Base())...)
		} else {
			all = append(all, slices.Index(g.Sources, in.Source))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Stage is the work of one kind of task: the rows that it starts with and the branches that they flow through.
type Stage struct {
	Source *Source  // whose records the stage reads, or nil
	After  Operator // whose results the stage reads, or nil

	Root *Frame // the columns of the rows that the stage starts with
	Time int    // the root column that holds the event time; -1 if there is none
	// CanBeLate is true for records, also after operators that forward them unchanged. The results of windows and
	// joins are never late.
	CanBeLate bool
	// Parallel limits how many tasks of the stage run at once; 0 means no limit.
	Parallel int
	// Producers are the operators whose updating results the stage starts with; none if its rows are append-only.
	Producers []*Exchange
	// KeepsMembers is true if a keep step retains a member of an object without the object.
	KeepsMembers bool

	Branches []Branch

	open   bool           // the rows may have fields that are not declared
	byName map[string]int // root columns of a source
}

func newStage(src *Source, after Operator) *Stage {
	return &Stage{Source: src, After: after, Root: &Frame{}, Time: -1, CanBeLate: src != nil, byName: map[string]int{}}
}

// LimitParallel lowers Parallel to n. Zero has no effect.
func (s *Stage) LimitParallel(n int) {
	if n > 0 && (s.Parallel == 0 || n < s.Parallel) {
		s.Parallel = n
	}
}

// UseTime marks the event time as read, and reports whether the rows have one.
func (s *Stage) UseTime() bool {
	if s.Time >= 0 {
		s.Root.Columns[s.Time].Used = true
	}
	return s.Time >= 0
}

// addResult declares a root column of a stage after an operator.
func (s *Stage) addResult(name string, t expr.Type) int {
	return s.Root.add(&Column{Name: name, Type: t, Origin: FromOperator})
}

// addTime declares the event time of an operator's results. The column has no name.
func (s *Stage) addTime() { s.Time = s.addResult("", expr.Time.NotNull()) }
