package engine

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
)

// rowFiller implements plan.RowFiller.
type rowFiller struct {
	p    *Pipeline
	base *plan.Plan // as for Pipeline.compiler
}

// storedResults describes an exchange whose current results can be read from its states.
type storedResults struct {
	kind plan.StoredResults
	// next returns the stage after the exchange, for results as query.EachResult gives them.
	next func() plan.StageTask
}

func (p *Pipeline) storesResults(e *plan.Exchange, kind plan.StoredResults, next func() plan.StageTask) {
	if p.results == nil {
		p.results = map[*plan.Exchange]storedResults{}
	}
	p.results[e] = storedResults{kind, next}
}

// storesResults lets a fill read the rows of a state as an updating stream.
func (s *stateRows) storesResults() {
	if s.keyed != nil || s.exchange.Rows().Emit&plan.EmitOnTime != 0 { // its rows do not show which have been emitted
		return
	}
	w := s.exchange.Rows().Schema.Window
	kind := plan.AllResults
	if w != nil {
		kind = plan.RetainedWindows
	}
	s.p.storesResults(s.exchange, kind, func() plan.StageTask {
		return &resultTask{chains: chains{n: s.rows}, name: s.name, decode: timedRow(w), total: s.exchange.Total != nil}
	})
}

// Operators implements plan.RowFiller.
func (f rowFiller) Operators() (all []plan.FillOperator) {
	roles := f.base.Roles()
	for i, d := range f.p.defined {
		name := roles.Owner(d.Schema.Name)
		_, exists := roles[name]
		if !exists || slices.ContainsFunc(all, func(o plan.FillOperator) bool { return o.Name == name }) {
			continue
		}
		o := plan.FillOperator{Name: name}
		f.describeResults(&o)
		f.describeRows(&o)
		if o.FromRows == plan.NeverFromRows {
			o.Sources = plan.SourcesOf(d.Paths)
			for _, upstream := range f.p.lineages[i].states() {
				o.Past = append(o.Past, roles.Owner(upstream))
			}
		}
		all = append(all, o)
	}
	return all
}

func (f rowFiller) describeResults(o *plan.FillOperator) {
	for _, e := range f.p.exchanges {
		if results, ok := f.p.results[e]; ok && e.Name == o.Name {
			o.Results = results.kind
			_, o.NumbersRows = e.NewOperator().(plan.Enumerating)
		}
	}
}

// describeRows describes the updating input of an operator.
func (f rowFiller) describeRows(o *plan.FillOperator) {
	at := slices.IndexFunc(f.p.retractors, func(r *retractor) bool { return r.of.name == o.Name })
	if at < 0 {
		return
	}
	r := f.p.retractors[at]
	for _, from := range r.producers {
		if _, ok := f.p.results[f.p.exchanges[from.id-1]]; ok {
			o.Rows = append(o.Rows, from.name)
		}
	}
	needsPast := func(t *trail) bool { return !t.followsRowsOf(o.Rows, f.base.Roles()) }
	switch {
	case r.of.dependsOnArrival || r.of.obstacle != "" || slices.ContainsFunc(r.of.inputs, needsPast):
	case r.of.readsBatches:
		o.FromRows = plan.FromRowsIfNeeded
	default:
		o.FromRows = plan.AlwaysFromRows
	}
}

// followsRowsOf reports whether the rows at the end of a trail are computed from the current rows of some operators,
// and from nothing else.
func (t *trail) followsRowsOf(operators []string, roles plan.Roles) bool {
	switch {
	case t.storedRows:
		return slices.Contains(operators, t.state)
	case t.join != nil:
		return slices.Contains(operators, roles.Owner(t.join.Name))
	case t.inserts || t.state != "" || t.table != "" || len(t.from) == 0:
		return false
	}
	return !slices.ContainsFunc(t.from, func(from *trail) bool { return !from.followsRowsOf(operators, roles) })
}

// Step implements plan.RowFiller.
func (f rowFiller) Step(step plan.FillStep) (*plan.Plan, []plan.Tolerated) {
	all := f.p.withCopies(f.base, nil).Exchanges
	scope := &fillScope{computed: make([]bool, len(all)), uncopied: make([]bool, len(all))}
	p := plan.IdlePlan(all)
	for _, r := range f.p.retractors {
		isComputed := slices.Contains(step.States, r.of.name)
		scope.uncopied[r.index] = r.needed == ""
		if !isComputed {
			continue
		}
		scope.computed[r.of.index] = true
		e := *all[r.of.index]
		e.Next = scope.limit(e.Next)
		p.Exchanges[r.index] = all[r.index]
		p.Exchanges[r.of.index] = &e
		for _, from := range r.producers {
			if at := from.id - 1; !scope.computed[at] && !p.Exchanges[at].IsLookup() {
				next := scope.limit(f.p.results[f.p.exchanges[at]].next)
				plan.AddResultsSource(p, all[at], at, func() plan.StageTask { return insertedResults{next()} })
			}
		}
	}
	if !f.p.pure {
		scope.uncopied = nil
	}
	slices.SortFunc(p.Sources, func(a, b *plan.Source) int { return strings.Compare(a.ID, b.ID) })
	return p, nil
}

// insertedResults takes the records of a source with plan.Source.Results. All are inserts, because no batch runs while
// a pipeline in Go is migrated.
type insertedResults struct{ plan.StageTask }

// Row implements plan.StageTask.
func (s insertedResults) Row(key, record []byte) error { return s.StageTask.Row(key, record[1:]) }

// fillScope limits the tasks of a fill to the steps that lead to the operators which it computes.
type fillScope struct {
	computed []bool // by the index of an exchange
	uncopied []bool // see recomputing
}

// limit returns next, which may be nil, for tasks within the scope.
func (s *fillScope) limit(next func() plan.StageTask) func() plan.StageTask {
	if next == nil {
		return nil
	}
	return func() plan.StageTask {
		t := next()
		t.(interface{ setScope(*fillScope) }).setScope(s)
		return t
	}
}

// scoped is the part of a builder that leaves out the consumers which a fill does not need.
type scoped struct {
	scope   *fillScope   // nil outside a fill
	reached int          // counts the paths that have been found to lead to a computed operator
	leading map[any]bool // the nodes on such paths
}

// builderMark is how far a builder has come.
type builderMark struct{ reached, begin, end int }

func (b *builder) mark() builderMark { return builderMark{b.reached, len(b.begin), len(b.end)} }

// keeps reports whether the consumer of a node that has been built since a mark is needed. If not, it removes its hooks.
func (b *builder) keeps(node any, since builderMark) bool {
	if b.scope == nil {
		return true
	}
	if b.reached == since.reached {
		b.begin = b.begin[:since.begin]
		b.end = b.end[:since.end]
		return false
	}
	if b.leading == nil {
		b.leading = map[any]bool{}
	}
	b.leading[node] = true
	return true
}

// reachExchange notes that the consumer being built sends to an exchange.
func (s *scoped) reachExchange(index int) {
	if s.scope != nil && s.scope.computed[index] {
		s.reached++
	}
}

// reachNode notes that the consumer being built leads to a node that has been built before.
func (s *scoped) reachNode(node any) {
	if s.leading[node] {
		s.reached++
	}
}
