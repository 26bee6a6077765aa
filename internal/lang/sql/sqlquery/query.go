// Package sqlquery binds SELECT statements: it resolves their names and builds their trees of relational algebra.
// Package sqlexpr binds the expressions in them.
//
// The trees follow the text. A subquery becomes a join whose right side reads its left side, which the planner unnests.
// After a mistake the binder continues, so that it finds the others, but builds no further tree.
package sqlquery

import (
	"cmp"
	"slices"
	"sync"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/plan"
)

// Column is a column of a table, or a result of a query.
type Column struct {
	Name    string
	Type    sqlfunc.Type
	NotNull bool
	At      int // its offset in the file
	// Stored is the type of the values that a state holds for the column. It is zero for a column of a source.
	Stored vec.Type
	// KeepsScale says that a view stores the scale of each value: see sqlfunc.ScaleOrigins.
	KeepsScale bool
	// Collation is empty for the default: see sqlfunc.Collation.
	Collation string
	// Generated is set for a column of a table that queries compute.
	Generated *Generation
	// Uncomputed is set instead if the expression is not supported.
	Uncomputed bool
}

// Relation is a table or a named query.
type Relation struct {
	Name string // with its schema: see relname.Name.String
	At   int
	// Columns are those of a table. For a query they are optional, and its results are converted to their types.
	Columns []Column
	Key     []string // the primary key of a table or a sink
	Time    string   // the column of a table that holds the event time
	// Duplicates is set for a table whose rows change although it has no Key.
	Duplicates bool
	Hints      algebra.TableHints
	HasHistory bool // the table keeps the earlier versions of its rows

	Select       *ast.SelectStmt // nil for a table
	Aliases      []string        // rename the first results
	SearchPath   []string        // for the names in Select: see sqlexpr.Binder
	Materialized bool
	Plain        bool          // it is a view that is not materialized
	Final        bool          // see algebra.Node.Final
	Updates      bool          // see algebra.Node.Updates
	Panes        algebra.Panes // needs Updates
	Separate     bool          // see plan.Choices.Separate
	// KeepsBytes is for a sink whose columns hold bytes. Otherwise a bytea is written as text.
	KeepsBytes bool

	// Unreadable, if it is not empty, says why queries cannot read the relation.
	Unreadable string
	// Broken is true if a mistake in the relation has been reported. Reading it then causes no further ones.
	Broken bool
	// Misread is set if a type name in a table means another type in PostgreSQL. A query that reads the table is refused.
	Misread *parse.Error

	sinkKey        *algebra.SinkKey // see BindWithKey
	storesSortKeys bool             // see BindWithSortKeys
	bound          *Query           // the result of Bind, to which later queries can refer

	// These are set in the catalog of ad hoc queries.
	declaredIn *Declarations // for a view that is not stored
	onRead     *OnRead       // if that is a materialized view
	order      ViewOrder     // for a stored view
	inOrder    *Relation     // what a plain read takes in its place
}

// Changes reports whether the rows of a table can be replaced and deleted. Otherwise it is an append-only stream.
func (r *Relation) Changes() bool { return len(r.Key) > 0 || r.Duplicates }

// Query is a bound query.
type Query struct {
	Root    *algebra.Node // an algebra.View
	IDs     *algebra.Columns
	Columns []Column

	// Views names the views that it reads, also through other views. They are sorted.
	Views []string
	// Reads names the tables and views that its own text refers to. They are sorted.
	Reads []string
	// OrdersText says that its rows can depend on a collation: see sqlexpr.Binder.OrdersText.
	OrdersText bool
	// Assumptions includes those of the views that it reads.
	Assumptions []sqlexpr.Assumption

	// Constructs includes those of the views that it reads.
	Constructs []plan.Construct

	// Order has the leading keys of a materialized view's ORDER BY that it selects. LacksSortKeys says that there are more.
	Order         []OrderColumn
	LacksSortKeys bool
	// ForSplit is set by BindWithSortKeys. It is the query to split into stored parts, in which a key that exceeds the
	// limit on memory can fail its row.
	ForSplit *Query

	// WithCopies is nil unless the query refers to layers. It binds the same query with copies of those views, which can
	// give it another digest. Its result is nil if that is too large.
	WithCopies func() *Query

	result relation

	// These are for the queries that refer to it.
	layer       func() *algebra.Layer // see newLayer
	whole       relation              // result, with all of its order
	uses        plainUses
	forPlanning func() *Query // binds a plain view with toMaintained
}

// Bind binds a named query, which may read the relations in catalog. It returns nil if exprs has reported a mistake, or
// if the query reads a broken relation.
func Bind(exprs *sqlexpr.Binder, catalog []*Relation, r *Relation) *Query {
	q := bind(&binder{Binder: exprs, catalog: catalog, referring: referringOf(r)}, r)
	r.bound = q
	if q == nil {
		return nil
	}
	later := func(to referring) func() *Query {
		fresh := exprs.Fresh()
		return sync.OnceValue(func() *Query { return bind(&binder{Binder: fresh, catalog: catalog, referring: to}, r) })
	}
	if r.Plain {
		q.forPlanning = later(toMaintained)
	} else if q.hasLayers() {
		q.WithCopies = later(toNone)
	}
	return q
}

// BindForKeys is Bind for finding out which columns identify the results, and which can be null. Its tree must not be
// run. An interval, a jsonb or an array is grouped by a key of bytes, and the result is one of the group's values. That
// hides from the planner that the value identifies its group. In this tree, the value itself is the key.
func BindForKeys(exprs *sqlexpr.Binder, catalog []*Relation, r *Relation) *Query {
	return bind(&binder{Binder: exprs, catalog: catalog, groupsByValue: true}, r)
}

func bind(b *binder, r *Relation) *Query {
	b.ids = new(algebra.Columns)
	b.views = map[*Relation]relation{}
	b.at = r.At
	b.reads = map[*Relation][]string{}
	b.InQuery = true
	result := b.stored(r, b.withSinkKey(r, b.named(r)))
	if b.failed() {
		return nil
	}
	q := &Query{Root: result.node.On(slices.Concat(result.node.In, b.ids.Shared())...), IDs: b.ids}
	q.Views = b.below
	for view := range b.views { // order: sorted below
		q.Views = append(q.Views, view.Name)
	}
	slices.Sort(q.Views)
	q.Views = slices.Compact(q.Views)
	q.whole = result
	q.uses = b.uses
	q.Constructs = b.Constructs()
	root, ids := q.Root, b.ids.Fork()
	q.layer = sync.OnceValue(func() *algebra.Layer { return newLayer(root, ids, result, r.Plain) })
	q.Reads = slices.Compact(slices.Sorted(slices.Values(b.reads[r])))
	q.OrdersText = b.OrdersText()
	q.Assumptions = b.Assumptions()
	q.setResult(result)
	for i, c := range result.columns {
		declared := i < len(r.Columns) && slices.Contains(r.Key, r.Columns[i].Name) // a sink rejects a row without its key
		q.Columns = append(q.Columns, Column{
			Name: c.name, Type: c.Type, NotNull: declared || !c.X.Type.Nullable, At: c.at,
			KeepsScale: slices.Contains(result.scaled, i), Collation: c.Collation.Name,
		})
	}
	return q
}

type binder struct {
	*sqlexpr.Binder
	ids     *algebra.Columns
	catalog []*Relation
	views   map[*Relation]relation // those that have been bound
	reads   map[*Relation][]string // the names that each query refers to; the key of an ad hoc query is nil
	at      int                    // of the query's name
	broken  bool                   // a broken relation has been read
	copied  int                    // nodes, so far
	depth   int                    // of the views that are being bound for the query
	read    []*algebra.Node        // of the views and WITH queries that have been referred to

	referring referring
	uses      plainUses
	below     []string // the views that its layers read

	defining      *Relation // whose query is being bound; nil for an ad hoc query
	outermost     outermost
	groupsByValue bool // see BindForKeys

	volatile bool     // a step with a volatile call has been made
	varying  []string // the shared subtrees that make volatile calls for each row of an enclosing query

	callAt int // the offset of the aggregate or window function that is being bound
}

func (b *binder) failed() bool { return b.broken || len(b.Errors()) > 0 }

// relation is the result of a query or of an item in FROM.
type relation struct {
	node    *algebra.Node
	columns []column
	order   []sortKey     // over the rows of node; see inputOrder
	written []OrderColumn // the ORDER BY of a materialized view; the Position of a key that it lacks is -1
	scaled  []int         // the columns whose scales a view stores
	unknown bool          // a mistake has been reported, so it may have further columns
}

// column is a named value over the rows of a relation.
type column struct {
	sqlfunc.Value
	name string
	at   int
	// placedBy names the table whose order of columns decides its position. It is empty once a query has listed it.
	placedBy string
	origin   origin
}

func single() *algebra.Node { return &algebra.Node{Op: algebra.Single} }

func unknownRelation() relation { return relation{node: single(), unknown: true} }

func (r relation) values() (all []sqlfunc.Value) {
	for _, c := range r.columns {
		all = append(all, c.Value)
	}
	return all
}

// named binds the query of a view or a sink.
func (b *binder) named(r *Relation) relation {
	reader, path := b.defining, b.SearchPath
	b.defining, b.SearchPath = r, r.SearchPath
	result := b.renamed(b.query(r.Select, nil, nil), r.Aliases, r.Name, r.At)
	b.defining, b.SearchPath = reader, path
	if r.Columns != nil && !result.unknown && len(result.columns) != len(r.Columns) {
		b.Errorf(pgerror.SyntaxError, r.At, "list the columns after the table's name",
			"the query has %d columns, and %d are to be written",
			len(result.columns), len(r.Columns))
	}
	for i, c := range result.columns {
		if i < len(r.Columns) {
			c.Value, c.name = b.Cast(c.Value, r.Columns[i].Type, sqlfunc.Assignment, c.at), r.Columns[i].Name
			result.columns[i] = c
		} else {
			b.Determinate(c.Value, c.at)
		}
		if slices.ContainsFunc(result.columns[:i], func(o column) bool { return o.name == c.name }) {
			b.Errorf(pgerror.DuplicateColumn, c.at, "rename one with AS", "%s has two columns named %s", r.Name, c.name)
		}
	}
	if len(result.columns) == 0 && !result.unknown {
		b.Errorf(pgerror.FeatureNotSupported, r.At, "", "%s has no columns", r.Name)
	}
	return b.computed(b.withWrittenOrder(r, result))
}

// stored puts an algebra.View on top of the result of a named query.
func (b *binder) stored(r *Relation, result relation) relation {
	if b.failed() {
		return result
	}
	var values, shown []algebra.ID
	for _, c := range result.columns {
		output := c.X
		if !r.KeepsBytes || c.Type.Elem() != sqlfunc.Bytea {
			output = sqlfunc.Output(c.Value)
		}
		var id []algebra.ID
		result.node, id = b.ids.Compute(result.node, c.name+"_shown", output)
		values = append(values, c.X.Column)
		shown = append(shown, id...)
	}
	if r.Materialized {
		shown = append(shown, b.addScales(&result)...)
	}
	result.node = &algebra.Node{Op: algebra.View, Name: r.Name, In: []*algebra.Node{result.node}, Columns: [][]algebra.ID{values, shown}}
	result.node.Final = r.Final
	result.node.Updates = r.Updates
	result.node.Panes = r.Panes
	return result
}

// renamed gives the first columns of a relation other names.
func (b *binder) renamed(r relation, names []string, what string, at int) relation {
	if len(names) > len(r.columns) && !r.unknown {
		b.Errorf(pgerror.InvalidColumnReference, at, "",
			"%s has %d columns, and %d names are listed", what, len(r.columns), len(names))
	}
	r.columns = slices.Clone(r.columns)
	for i := range min(len(names), len(r.columns)) {
		r.columns[i].name = names[i]
		b.AssumeOrder(sqlexpr.SamePositions, r.columns[i].placedBy)
	}
	return r
}

// computed returns a relation whose values are distinct columns of its node. An outer join can then make them null, and
// a grouping set can have one without another that is equal.
func (b *binder) computed(r relation) relation {
	r.columns = slices.Clone(r.columns)
	project, taken := &algebra.Node{Op: algebra.Project, In: []*algebra.Node{r.node}}, map[algebra.ID]bool{}
	for i, c := range r.columns {
		c.Value = b.typed(c.Value, c.at)
		if !b.failed() {
			c.Value = mapped(c.Value, func(e *scalar.Expr) *scalar.Expr {
				if e.Op == scalar.Column && r.node.Has(e.Column) && !taken[e.Column] {
					taken[e.Column] = true
					return e
				}
				into := b.ids.New(c.name, e.Type.Type)
				project.Exprs = append(project.Exprs, e)
				project.Into = append(project.Into, into)
				return scalar.NewColumn(scalar.Source{Text: c.name}, into.ID, e.Type)
			})
		}
		r.columns[i] = c
	}
	if len(project.Exprs) > 0 {
		r.node = project
	}
	return r
}

// typed makes an untyped literal a text.
func (b *binder) typed(v sqlfunc.Value, at int) sqlfunc.Value {
	if !v.Bad() && v.Type == sqlfunc.Unknown {
		return b.Cast(v, sqlfunc.Text, sqlfunc.Implicit, at)
	}
	return v
}

// mapped returns a value with each of its expressions replaced by what f returns for it.
func mapped(v sqlfunc.Value, f func(*scalar.Expr) *scalar.Expr) sqlfunc.Value {
	if v.Bad() {
		return v
	}
	v.X = f(v.X)
	if v.Text != nil {
		v.Text = f(v.Text)
	}
	return v
}

// withNulls returns a value that is a column, and says whether it can be null.
func withNulls(v sqlfunc.Value, nullable bool) sqlfunc.Value {
	return mapped(v, func(e *scalar.Expr) *scalar.Expr {
		c := *e
		c.Type.Nullable = nullable
		return &c
	})
}

// clone returns another use of a tree that is part of the query already.
func (b *binder) clone(n *algebra.Node) (*algebra.Node, algebra.Renaming) {
	return b.copyTree(b.share(n))
}

// share is algebra.Columns.ShareLarge, except for a tree that is incomplete or too large.
func (b *binder) share(n *algebra.Node) *algebra.Node {
	if b.failed() || n.Size() > planner.MaxNodes {
		return n
	}
	return b.ids.ShareLarge(n)
}

// copyTree copies a tree, within a limit on all copies.
func (b *binder) copyTree(n *algebra.Node) (*algebra.Node, algebra.Renaming) {
	b.copied += n.Size()
	if b.copied+b.ids.SharedSize() > planner.MaxWork || n.Size() > planner.MaxNodes {
		if !b.failed() {
			b.Errorf(pgerror.StatementTooComplex, b.at,
				"split it into smaller views, or refer to each view and WITH query less often", "%v", planner.ErrTooLarge)
		}
		return n, nil
	}
	const perNode = 2 << 10
	if !b.Limit.HasRoomFor(perNode * b.copied) {
		b.Errorf(pgerror.QueryCanceled, b.at, "", "%v", scalar.ErrLimit)
		return n, nil
	}
	return b.ids.Clone(n)
}

// copyOf returns a relation with columns of its own, for one reference to it.
func (b *binder) copyOf(r relation) relation {
	if b.failed() {
		return r
	}
	use := b.clone
	if !slices.Contains(b.read, r.node) { // the first reference may be the only one, so it is planned with its filters
		use = b.copyTree
		b.read = append(b.read, r.node)
	}
	node, renamed := use(r.node)
	r.node = node
	return r.mapped(renamed.Expr)
}

// mapped returns a relation with each expression of its columns and its order replaced by what f returns for it.
func (r relation) mapped(f func(*expr) *expr) relation {
	r.columns = slices.Clone(r.columns)
	for i, c := range r.columns {
		r.columns[i].Value = mapped(c.Value, f)
	}
	r.order = slices.Clone(r.order)
	for i, o := range r.order {
		r.order[i].Value = mapped(o.Value, f)
	}
	return r
}

// table returns the rows of a table, converted to their declared types.
func (b *binder) table(t *Relation, alias string) relation {
	r := relation{node: &algebra.Node{Op: algebra.Table, Name: t.Name, Alias: alias, Duplicates: t.Duplicates}}
	for _, c := range t.Columns {
		into := b.ids.New(c.Name, c.Type.Column())
		x := Checked(t, c, into.ID)
		timed := c.Name == t.Time && !t.Changes()
		if slices.Contains(t.Key, c.Name) {
			r.node.Keys = append(r.node.Keys, into.ID)
		}
		if timed {
			r.node.Time = into.ID
		}
		r.node.Into = append(r.node.Into, into)
		r.node.Exprs = append(r.node.Exprs, x)
		v := sqlfunc.Column(into.ID, c.Name, c.Type, !c.NotNull && !t.sourceRequires(c))
		r.columns = append(r.columns, column{Value: b.Locale.Declared(v, c.Collation), name: c.Name})
	}
	b.addScaledTexts(t, &r)
	return r
}

// sourceRequires reports whether the source rejects a record that has no value in a column.
func (r *Relation) sourceRequires(c Column) bool {
	return c.Name == r.Time && !r.Changes() || slices.Contains(r.Key, c.Name)
}

// Checked is like Converted, but also fails for a null in a column that is NOT NULL.
func Checked(t *Relation, c Column, decoded algebra.ID) *scalar.Expr {
	x := Converted(c, decoded)
	if !c.NotNull || t.sourceRequires(c) {
		return x
	}
	return sqlfunc.Coalesce(x, sqlfunc.Fail(pgerror.NotNullViolation,
		"column "+c.Name+" of "+t.Name+" is null, and is declared NOT NULL", c.Type.Column()))
}

// Converted returns the value of a table's column, given the ID under which it is decoded.
func Converted(c Column, decoded algebra.ID) *scalar.Expr {
	t := types.Type{Type: cmp.Or(c.Stored, c.Type.Decoded()), Nullable: true}
	return sqlfunc.Input(scalar.NewColumn(scalar.Source{Text: c.Name}, decoded, t), c.Type).X
}

// query binds a SELECT, a VALUES or a set operation. outer resolves the names that it lacks.
func (b *binder) query(s *ast.SelectStmt, outer *scope, with *commonTable) relation {
	switch {
	case s.IntoClause != nil:
		b.Errorf(pgerror.FeatureNotSupported, int(s.IntoClause.Rel.Location),
			"write CREATE MATERIALIZED VIEW name AS SELECT ...", "SELECT INTO is not supported")
	case len(s.LockingClause) > 0:
		b.Errorf(pgerror.FeatureNotSupported, b.locate(s), "remove it",
			"a view locks no rows, so it takes no FOR UPDATE or FOR SHARE")
	}
	k := &block{binder: b, stmt: s, outer: outer, with: b.with(s.WithClause, outer, with)}
	switch {
	case s.Op != ast.SetOperation_SETOP_NONE:
		return k.settledQuery(k.orderedResult(k.setOperation()))
	case len(s.ValuesLists) > 0:
		return k.settledQuery(k.orderedResult(k.valuesList()))
	}
	return k.settledQuery(k.selection())
}

// locate returns the offset of a query's first result, or else that of the statement.
func (b *binder) locate(s *ast.SelectStmt) int {
	switch {
	case s.Larg != nil:
		return b.locate(s.Larg)
	case len(s.TargetList) > 0:
		return int(s.TargetList[0].GetResTarget().Location)
	case len(s.ValuesLists) > 0:
		return b.offset(s.ValuesLists[0].GetList().Items[0])
	}
	return b.at
}

// offset returns the offset of an expression, or else that of the statement.
func (b *binder) offset(n *ast.Node) int {
	if at := parse.Location(n); at >= 0 {
		return at
	}
	return b.at
}
