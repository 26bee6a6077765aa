package adhoc

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/pebblestate"
)

// compiled is a statement for one catalog.
type compiled struct {
	catalog *Catalog
	params  []sqlfunc.Type // none if they have been bound as constants
	columns []Column
	kinds   []vec.Kind // of the values of each column in the form shown

	// plan is nil if the statement must be compiled for each run.
	plan    *execute.Plan
	tables  []*Table            // that it reads
	read    map[string][]string // the columns that it reads, by table
	notes   []string            // see sqlquery.AdHoc
	named   []string            // the relations that its own text refers to
	size    int64
	sources []string // that those depend on
	// derives says that it computes a plain view or a stream of the pipeline.
	derives bool
	// approximatesICU says that its readers get icuWarning.
	approximatesICU bool
	uses            settingUses
	// ofSession says that no other session may use it.
	ofSession bool
}

// binding compiles one statement.
type binding struct {
	*statement
	catalog *Catalog
	limit   *scalar.Limit
	now     time.Time

	volatile bool // as of the last bind
}

func (b *binding) supplied() []*Supplied {
	if b.env == nil {
		return nil
	}
	return b.env.Relations
}

func (b *binding) bind(params *sqlexpr.Parameters) (*sqlquery.AdHoc, error) {
	exprs := &sqlexpr.Binder{
		File: b.file, Now: &b.now, Limit: b.limit, Locale: b.catalog.Locale, Types: b.catalog.Types, Parameters: params,
		Functions: b.catalog.functions, Routines: b.catalog.routines, Overrides: b.catalog.overrides, AdHoc: true,
	}
	var volatile func() bool
	if b.env != nil && b.env.Configure != nil {
		volatile = b.env.Configure(exprs)
	}
	exprs.Locale.AdHoc = true
	relations := slices.Clip(b.catalog.relations)
	for _, s := range b.supplied() {
		relations = append(relations, s.Relation)
	}
	bound := sqlquery.BindAdHoc(exprs, relations, b.query)
	b.volatile = volatile != nil && volatile()
	if bound == nil {
		return nil, b.catalog.mistakes(b.file, exprs.Errors())
	}
	return bound, nil
}

// describe returns the statement without a plan.
func (b *binding) describe(bound *sqlquery.AdHoc) *compiled {
	q := &compiled{catalog: b.catalog, ofSession: b.volatile, notes: bound.Notes, named: bound.Reads}
	q.approximatesICU = slices.Contains(bound.Assumptions, sqlexpr.Assumption{Kind: sqlexpr.ExactICU})
	q.uses = b.settingUses(bound)
	q.derives = bound.ComputesViews
	if b.explains {
		q.columns, q.kinds = []Column{{"QUERY PLAN", sqlfunc.Text}}, []vec.Kind{vec.String}
		return q
	}
	for _, r := range bound.Results {
		name := strings.Clone(r.Name) // a session keeps it for longer than the text
		q.columns = append(q.columns, Column{name, r.Type})
		q.kinds = append(q.kinds, sqlfunc.Output(r.Value).Type.Kind)
	}
	return q
}

// result returns the expression for a value in the statement's form.
func (b *binding) result(v sqlfunc.Value) *scalar.Expr {
	switch {
	case b.form == shown:
		return sqlfunc.Output(v)
	case v.Type.Kind == sqlfunc.Numeric.Kind:
		v, _ = sqlfunc.Cast(v, sqlfunc.Type{Kind: sqlfunc.Text.Kind, Array: v.Type.Array}, sqlfunc.Explicit) // which is always valid
	}
	return v.X
}

// plan completes a statement that describe has returned.
func (b *binding) plan(q *compiled, bound *sqlquery.AdHoc) error {
	query := execute.Query{
		Order: bound.Order, Offset: bound.Offset, Limit: bound.Limit, Parameters: 1 + len(q.params),
		Tables: map[string]*execute.Table{},
	}
	for _, r := range bound.Results {
		query.Results = append(query.Results, b.result(r.Value))
	}
	read := algebra.Distinct(slices.Concat(algebra.ColumnsOf(query.Results...), algebra.Sorted(bound.Order))...)
	root := &algebra.Node{Op: algebra.View, Name: "query", In: []*algebra.Node{bound.Rows}, Columns: [][]algebra.ID{read, nil}}
	bound.IDs.Hints = map[string]algebra.Hints{root.Name: b.catalog.hints}
	var err error
	if query.Root, err = planner.Plan(root, bound.IDs); err != nil {
		return execute.Invalid(err, "use fewer subqueries")
	}
	query.Root.Contains(func(n *algebra.Node) bool {
		q.size += sizeOf(n)
		if n.Op == algebra.Table && query.Tables[n.Name] == nil {
			query.Tables[n.Name] = b.table(q, n.Name)
		}
		return false
	})
	q.read = algebra.ReadColumns(query.Root)
	for _, t := range q.tables {
		if err := t.Stored.CheckStored(q.read[t.Name]); err != nil {
			return err
		}
	}
	q.plan = execute.NewPlan(query)
	return nil
}

// tablesOf lists the stored tables that a query names.
func (b *binding) tablesOf(bound *sqlquery.AdHoc) (all []*Table) {
	for _, tree := range append(bound.IDs.Shared(), bound.Rows) {
		tree.Contains(func(n *algebra.Node) bool {
			if t := b.catalog.byName[n.Name]; n.Op == algebra.Table && t != nil && !slices.Contains(all, t) {
				all = append(all, t)
			}
			return false
		})
	}
	return all
}

// table returns the rows of a relation, and notes that q reads them.
func (b *binding) table(q *compiled, name string) *execute.Table {
	if t := b.catalog.byName[name]; t != nil {
		q.tables = append(q.tables, t)
		q.sources = append(q.sources, t.sources()...)
		q.derives = q.derives || t.Stored.Stream != nil
		if b.within != nil && b.within.Name() == name && !b.within.IsAll() {
			return t.rows.Within(b.within)
		}
		return t.rows
	}
	if t := b.catalog.status[name]; t != nil {
		return t
	}
	s := b.supplied()[slices.IndexFunc(b.supplied(), func(s *Supplied) bool { return s.Name == name })]
	q.ofSession = true
	return execute.Supplied(s.Columns, s.Rows)
}

// sizeOf estimates the memory of one node of a plan, and of its operator.
func sizeOf(n *algebra.Node) int64 {
	const perNode, perExpr = 2 << 10, 512
	size := perNode
	for _, e := range n.Expressions() {
		for part := range e.Nodes() {
			constant, _ := value.Measure(part.Value.Value, math.MaxInt32)
			size += perExpr + constant
		}
	}
	return int64(size)
}

const icuWarning = "this query only approximates ICU for initcap after @ or :, for upper in Greek and for lower in " +
	"Lithuanian, so a few texts may not equal PostgreSQL's"

// warnings returns the warnings of q and of the tables that it reads, sorted.
func (q *compiled) warnings(ctx context.Context, snap *pebblestate.Snapshot) ([]string, error) {
	all := q.differenceWarnings(ctx, snap)
	for _, t := range q.tables {
		own, err := t.warnings()
		if err != nil {
			return nil, err
		}
		all = append(all, own...)
	}
	for _, name := range q.named { // a view that is computed on read may have no table of its own
		if warning := q.catalog.answers.Replaced(name); warning != "" && !slices.Contains(all, warning) {
			all = append(all, warning)
		}
	}
	if q.approximatesICU {
		all = append(all, icuWarning)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// checkReadable returns the error that the statement gets instead of the rows of a snapshot, or nil.
func (q *compiled) checkReadable(ctx context.Context, snap *pebblestate.Snapshot) error {
	for _, t := range q.tables {
		stored := t.Stored.At(snap)
		err := stored.CheckColumns(ctx, q.read[t.Name])
		if err == nil && q.derives {
			err = stored.CheckDerivable()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
