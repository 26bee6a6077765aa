package stages

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// An operator drops its closed windows after some time, but a view of them keeps its rows. A query of that view is
// planned as one of the operator, with the view's filters and expressions repeated. A fill can read the view instead,
// and leave those steps out.

// ViewsFor lists the views from which a fill can give x all that it has received from the windows of a producer.
func (x *Operator) ViewsFor(producer *Operator) (views []*Operator) {
	if !producer.ClosesWindows() {
		return nil
	}
	inflows := x.Inflows()
	for s := range producer.Next.All() {
		if s.To == nil || s.To == x {
			continue
		}
		v := newViewReader(s.To, producer)
		if v != nil && v.servesAll(inflows) && (!x.ClosesWindows() || v.hasWindowBound()) {
			views = append(views, s.To)
		}
	}
	return views
}

// ViewColumn is a column of a stage whose rows come from a view.
type ViewColumn struct {
	rel.Column
	Position int // among the columns of the view, beginning with its key; -1 if the view lacks it
}

// ReadView removes what a view has computed from the steps after a producer. The view must be among the ViewsFor of all
// computed operators that read the producer. It returns the columns of the producer, followed by those that the steps
// no longer compute.
func (d *Fill) ReadView(view, producer *Operator) (columns []ViewColumn) {
	v := newViewReader(view, producer)
	for _, c := range producer.Node.Defines() {
		columns = append(columns, ViewColumn{c, v.position(c.ID)})
	}
	for _, x := range d.Computed {
		v.servesAll(x.Inflows())
	}
	for s := range producer.Next.All() {
		switch n := s.Node.(type) { //nolint:gochecksumtype // a view has no other steps
		case *rel.Filter:
			if d.Needs(s) && v.hasFilter(n) {
				s.Node = &rel.Project{Step: n.Step}
			}
		case *rel.Project:
			if d.Needs(s) {
				rest, stored := v.split(n)
				s.Node = rest
				columns = append(columns, stored...)
			}
		}
	}
	return columns
}

// viewReader matches the steps of other queries with those of a view.
type viewReader struct {
	producer *Operator
	stored   []rel.ColumnID // the view's columns
	filters  []*scalar.Expr
	exprs    []*scalar.Expr // what the view's steps compute
	into     []rel.ColumnID // the column of each of exprs

	same    map[rel.ColumnID]rel.ColumnID // maps a column of another query to the view's column with the same value
	lacking map[rel.ColumnID]bool         // the columns that are not stored and cannot be computed
}

// newViewReader returns nil unless view is a view that only filters and projects the results of the producer.
func newViewReader(view, producer *Operator) *viewReader {
	if _, isView := view.Node.(*rel.View); !isView || len(view.Inputs) != 1 {
		return nil
	}
	in := view.Inputs[0]
	v := &viewReader{
		producer: producer, stored: slices.Concat(in.Key, in.Fields),
		same: map[rel.ColumnID]rel.ColumnID{}, lacking: map[rel.ColumnID]bool{},
	}
	for node := in.From; node != producer.Node; node = node.(rel.RowStep).Own().From {
		switch n := node.(type) {
		case *rel.Filter:
			v.filters = append(v.filters, n.Condition)
		case *rel.Project:
			v.exprs = append(v.exprs, n.Exprs...)
			v.into = append(v.into, rel.IDs(n.Into)...)
		default:
			return nil
		}
	}
	for _, c := range producer.Node.Defines() {
		v.lacking[c.ID] = v.position(c.ID) < 0
	}
	return v
}

// position returns ViewColumn.Position.
func (v *viewReader) position(id rel.ColumnID) int {
	return slices.Index(v.stored, cmp.Or(v.same[id], id))
}

// renamed returns an expression of another query with the view's columns.
func (v *viewReader) renamed(e *scalar.Expr) *scalar.Expr {
	own := *e
	own.Column = cmp.Or(v.same[e.Column], e.Column)
	own.Args = nil
	for _, arg := range e.Args {
		own.Args = append(own.Args, v.renamed(arg))
	}
	return &own
}

func (v *viewReader) hasFilter(f *rel.Filter) bool {
	return slices.ContainsFunc(v.filters, v.renamed(f.Condition).Equal)
}

func (v *viewReader) lacksAny(columns []rel.ColumnID) bool {
	return slices.ContainsFunc(columns, func(id rel.ColumnID) bool { return v.lacking[id] })
}

// servesAll matches the paths that begin at the producer, and reports whether the view serves them all.
func (v *viewReader) servesAll(inflows []Inflow) bool {
	return !slices.ContainsFunc(inflows, func(in Inflow) bool { return in.From.After == v.producer && !v.serves(in) })
}

// serves reports whether the view has all rows and columns that a path needs.
func (v *viewReader) serves(in Inflow) bool {
	unmatched := slices.Clone(v.filters)
	for _, s := range in.Steps {
		filter, filters := s.Node.(*rel.Filter)
		project, projects := s.Node.(*rel.Project)
		_, readsTime := s.Node.(*rel.GetTime)
		switch {
		case filters && v.hasFilter(filter):
			unmatched = slices.DeleteFunc(unmatched, v.renamed(filter.Condition).Equal)
		case projects:
			v.match(project)
		case v.lacksAny(s.Uses().All()), readsTime && !v.hasWindowBound():
			return false
		}
	}
	return len(unmatched) == 0
}

// match notes which columns of a step the view has too, and which cannot be computed from its rows.
func (v *viewReader) match(p *rel.Project) {
	for i, e := range p.Exprs {
		id := p.Into[i].ID
		if at := slices.IndexFunc(v.exprs, v.renamed(e).Equal); at >= 0 {
			v.same[id] = v.into[at]
		}
		v.lacking[id] = v.position(id) < 0 && v.lacksAny(e.Columns())
	}
}

// split divides a matched step into what remains to be computed and what the view has.
func (v *viewReader) split(p *rel.Project) (rest *rel.Project, stored []ViewColumn) {
	rest = &rel.Project{Step: p.Step}
	for i, c := range p.Into {
		if at := v.position(c.ID); at >= 0 {
			stored = append(stored, ViewColumn{c, at})
		} else if !v.lacking[c.ID] {
			rest.Exprs = append(rest.Exprs, p.Exprs[i])
			rest.Into = append(rest.Into, c)
		}
	}
	return rest, stored
}

// hasWindowBound reports whether the event time of a result follows from the columns that the view has.
func (v *viewReader) hasWindowBound() bool {
	a, ok := v.producer.Node.(*rel.Aggregate)
	if !ok {
		return false
	}
	start, end := a.Results[0].ID, a.Results[1].ID
	return !v.lacking[end] || !v.lacking[start] && a.Windows.Fixed() != nil
}
