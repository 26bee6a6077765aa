package sql

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// A materialized view with a recursion, or with a value that follows the clock closely, is computed on read. Its largest
// parts that can be maintained become views of their own, which the rest of the compiler treats like any other.

// computeOnRead adds the parts of a view that the planner has refused for the given cause.
func (s *script) computeOnRead(view *query, cause error, chosen []plan.QueryPlan) {
	reason := s.reasonFor(cause)
	bound := view.Bound
	p := s.newParts(view, bound)
	p.copied = s.columnsToCopy(view, bound)
	rest, err := s.split(p, chosen)
	if err != nil {
		s.reportUnplanned(view, err)
		return
	}
	for _, x := range p.takeIndexes(rest) {
		s.Add(s.pos(x.At), "remove the index, or begin it with a column that readers do not compute",
			"%s cannot have an index on %s: that is computed on read, because %s",
			view.Name, view.Bound.Columns[x.Columns[0].Position].Name, reason)
	}
	s.content.Indexes = append(s.content.Indexes, p.indexes...)
	s.onRead[view.Name] = describeOnRead(rest, reason)
	rest.Note = view.label() + " is " + s.onRead[view.Name]
	s.content.Declarations.OnRead[view.Name] = rest
	s.content.Warnings = append(s.content.Warnings, rest.Note)
}

// reasonFor words an error for which planner.NeedsSplit is true.
func (s *script) reasonFor(cause error) string {
	if clock, ok := errors.AsType[*planner.ClockError](cause); ok {
		return fmt.Sprintf("in line %d, %v", s.pos(clock.Clock.At).Line, cause)
	}
	return cause.Error()
}

// describeOnRead returns plan.Relation.OnRead.
func describeOnRead(rest *sqlquery.OnRead, reason string) string {
	if len(rest.Reads) == 0 {
		return "computed on read, because " + reason
	}
	return "computed on read from " + phrase.And(rest.Reads) + ", because " + reason
}

// split adds the parts of a binding of a view or of its sorted copy, and returns what readers compute from them.
func (s *script) split(p *parts, chosen []plan.QueryPlan) (*sqlquery.OnRead, error) {
	rest, err := p.bound.Split(p)
	if err != nil {
		return nil, err
	}
	for _, part := range p.all {
		part.order = rest.OrderIn(part.Bound, s.content.Locale)
		if err := s.plan(part, chosen); err != nil {
			return nil, err
		}
	}
	for _, part := range p.all {
		s.addPart(part)
	}
	return rest, nil
}

// addPart adds a planned view that the file does not declare.
func (s *script) addPart(part *query) {
	for _, r := range s.content.Declarations.Relations {
		if r.Name == part.Name {
			s.Add(s.pos(r.At), "declare one of them under another name",
				"%s is also the name of a state that %s needs", r.Name, part.partOf.Name)
		}
	}
	s.queries = append(s.queries, part)
	s.parts[part.partOf.Name] = append(s.parts[part.partOf.Name], part.Name)
	s.content.Declarations.Parts = append(s.content.Declarations.Parts, part.Name)
}

// parts is the planner.Storage of one view.
type parts struct {
	file          *sqlfile.File
	view          *query
	bound         *sqlquery.Query
	all           []*query
	byFingerprint map[string]*query
	copied        []algebra.ID     // see columnsToCopy
	indexes       []*sqlfile.Index // see takeIndexes
}

func (s *script) newParts(view *query, bound *sqlquery.Query) *parts {
	return &parts{file: s.content, view: view, bound: bound, byFingerprint: map[string]*query{}}
}

// columnsToCopy returns the first column of each index of a view that fits none of its usual parts.
func (s *script) columnsToCopy(view *query, bound *sqlquery.Query) (all []algebra.ID) {
	if !slices.ContainsFunc(s.content.Indexes, func(x *sqlfile.Index) bool { return x.View == view.Query }) {
		return nil
	}
	p := s.newParts(view, bound)
	rest, err := bound.Split(p)
	if err != nil { // the caller's own split reports it
		return nil
	}
	for _, x := range p.takeIndexes(rest) {
		all = append(all, rest.Column(x.Columns[0].Position))
	}
	return all
}

// takeIndexes gives each index of the view to the part that has its leading columns. It returns those that fit no part.
func (p *parts) takeIndexes(rest *sqlquery.OnRead) (unfit []*sqlfile.Index) {
	for _, x := range p.file.Indexes {
		if x.View == p.view.Query && !p.takeIndex(x, rest) {
			unfit = append(unfit, x)
		}
	}
	return unfit
}

func (p *parts) takeIndex(x *sqlfile.Index, rest *sqlquery.OnRead) bool {
	for _, part := range p.all {
		if columns := rest.IndexIn(part.Bound, x.Columns, p.file.Locale); columns != nil {
			p.indexes = append(p.indexes, &sqlfile.Index{Name: x.Name, At: x.At, View: part.Query, Columns: columns})
			return true
		}
	}
	return false
}

// CopiesRows implements planner.Storage.
func (p *parts) CopiesRows(rows *algebra.Node) bool { return slices.ContainsFunc(p.copied, rows.Has) }

// ColumnsOf implements planner.Storage.
func (p *parts) ColumnsOf(view string) []string {
	i := slices.IndexFunc(p.file.Views, func(v *sqlfile.Query) bool { return v.Name == view })
	return (&query{Query: p.file.Views[i]}).columnNames()
}

// Store implements planner.Storage. Equal parts are stored once.
func (p *parts) Store(rows *algebra.Node, columns []algebra.ID) *algebra.Node {
	if len(columns) == 0 { // its rows are only counted, but a row needs a column
		rows, columns = p.bound.IDs.Compute(rows, "present", sqlfunc.True())
	}
	columns = keyFirst(rows, columns)
	root := &algebra.Node{
		Op: algebra.View, Name: sqlfile.PartName(p.view.Name, "part "+strconv.Itoa(len(p.all)+1)),
		In: append([]*algebra.Node{rows}, p.bound.Root.In[1:]...), Columns: [][]algebra.ID{columns, columns},
	}
	fingerprint := lower.Fingerprint(root)
	part := p.byFingerprint[fingerprint]
	if part == nil {
		part = p.newPart(root)
		p.byFingerprint[fingerprint] = part
		p.all = append(p.all, part)
	}
	table := &algebra.Node{Op: algebra.Table, Name: part.Name}
	for i, c := range part.Bound.Columns {
		table.Into = append(table.Into, algebra.Column{ID: columns[i], Name: c.Name, Type: c.Type.Column()})
	}
	return table
}

// newPart returns the view of a tree. Its columns have the types that store their representations unchanged.
func (p *parts) newPart(root *algebra.Node) *query {
	bound := &sqlquery.Query{Root: root, IDs: p.bound.IDs.Fork(), Views: p.bound.Views, OrdersText: p.bound.OrdersText}
	taken := map[string]bool{}
	for _, id := range root.Columns[0] {
		c := root.Column(id)
		name := c.Name
		for n := 2; taken[name]; n++ {
			name = c.Name + "_" + strconv.Itoa(n)
		}
		taken[name] = true
		bound.Columns = append(bound.Columns, sqlquery.Column{Name: name, Type: sqltype.OfColumn(c.Type), At: p.view.At})
	}
	return &query{Query: &sqlfile.Query{Name: root.Name, At: p.view.At, Bound: bound}, partOf: p.view.Query}
}

// keyFirst moves the columns that identify a row to the front, where readers can select by them.
func keyFirst(rows *algebra.Node, columns []algebra.ID) []algebra.ID {
	key := columns
	for i := range slices.Backward(columns) {
		if fewer := slices.Delete(slices.Clone(key), i, i+1); rows.Unique(fewer...) {
			key = fewer
		}
	}
	return algebra.Distinct(slices.Concat(key, columns)...)
}

// describeParts adds to the relation of a materialized view what is stored for its readers.
func (s *script) describeParts(r *plan.Relation) {
	if rest := s.content.Declarations.OnRead[r.Name]; rest != nil {
		r.Stored = false
		r.OnRead = s.onRead[r.Name]
		r.ComputedFrom = rest.Reads
	}
	r.Parts = s.parts[r.Name]
}
