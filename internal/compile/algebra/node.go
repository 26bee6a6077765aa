// Package algebra is the logical plan of a SQL query: a tree of relational operations that the planner can rewrite.
//
// It differs from package rel, into which package lower translates it, in what a rewrite needs. It has unions, a join's
// right side may read the columns of its left side, and a column keeps its ID through joins and aggregates, so that a
// condition can move without being renamed.
//
// Each column is defined by exactly one node of a tree. A subtree that is needed twice is therefore copied with
// [Columns.Clone]; package lower finds the copies and computes them once. Copies of copies would multiply, so a large
// subtree is first replaced by a reference: see [Columns.Share] within a query, and [Layer] between queries. Nodes are
// immutable.
package algebra

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/window"
)

// ID identifies a column within a tree.
type ID = scalar.ColumnID

// Column is a column that a node defines.
type Column struct {
	ID   ID
	Name string // for people, except in a Table
	Type vec.Type
}

// Op is the operation of a Node. The values appear in stored plans.
type Op string

// The operations, with the fields of Node that they use. Unless its description says otherwise, a node has the columns
// of its inputs and those in Into.
const (
	// Table reads the table or stream Name. Exprs convert the columns: each reads the decoded value under the ID of its
	// own column. Keys is the primary key, and Time the event time.
	Table Op = "table"
	// Single is one row without columns.
	Single Op = "single"
	// Filter keeps the rows for which all Exprs are true. They are evaluated in order.
	Filter Op = "filter"
	// Project computes Exprs.
	Project Op = "project"
	// Unnest makes a row for each element of the list Exprs[0]. Distinct says that the elements differ. Into may
	// have a second column for the element's position, from 1. The planner replaces that in the query of a view.
	Unnest Op = "unnest"
	// Window makes a row for each of the Windows that holds the time Exprs[0], with the window's start and end. The planner
	// replaces it. If the time is the event time, the Project or Unnest that then computes the start keeps the Windows.
	Window Op = "window"
	// Session adds the start of the row's session, among the rows with equal Keys, by the time Exprs[0].
	Session Op = "session"
	// Join pairs the rows for which all Exprs are true. A semi or anti join has only the columns of its left side.
	// Once the planner has chosen keys, Columns has those of both sides. Keys are columns that it stores only to tell
	// the rows of a side apart.
	Join Op = "join"
	// Lookup adds to each row of its first input the latest row, not after its own event time, among the rows of its
	// second input that have equal Columns. Its Kind is Inner or Left. With Finds, it looks up the relation Name instead.
	Lookup Op = "lookup"
	// Aggregate has a row for each group of equal Keys, and only the columns Keys and Into. Into has the result of each
	// of Calls and then, with Windows, the window's start and end. Time, if set, is a key that determines the window.
	Aggregate Op = "aggregate"
	// Union has the rows of all inputs, and only the columns Into. Columns has those of each input.
	Union Op = "union"
	// Rank numbers the rows with equal Keys in Order. With a Limit, it drops those with a higher number.
	Rank Op = "rank"
	// Over computes Calls over the rows with equal Keys, in Order, up to each row. Rows or Range limit that frame.
	Over Op = "over"
	// Track adds the outcome of each of the conditions Exprs, which can change without a change to the row: see
	// sqlfunc.Outcome. They read the clock, or else a second input of at most one row, whose columns the node lacks. Unless
	// ByTimer is set, each compares a value of the first input with a bound. With ByTimer, they may have any type.
	Track Op = "track"
	// View is the result of the query Name, and the root of each tree. Columns[0] has its values, and Columns[1] the
	// same as they are stored and written. No rule moves anything through it, so that a query that reads a materialized
	// view contains the view's own plan, and shares its operators. The root's further inputs are the subtrees that Shared
	// nodes refer to, each under a View and after those that it refers to itself.
	View Op = "view"
	// Shared has the rows of the subtree Name. From has the subtree's column for each of Into, and Columns has its keys.
	// Until subqueries are unnested, it may read enclosing queries: Keys has their column for each of the View's Keys.
	Shared Op = "shared"
	// Reference has the rows of the view Name, whose tree is Layer. From has that tree's column for each of Into. It
	// takes the place of a large View in the queries of a pipeline.
	Reference Op = "reference"
	// Recursive has the rows of its first input, and then those of its second input, which it evaluates repeatedly until
	// a round adds no row. It has only the columns Into. The first of them numbers the rows, and Columns has the others
	// for each input. With Distinct, Columns continues with a key for each input, and only the first row of a key counts.
	// It occurs only in queries that are computed once.
	Recursive Op = "recursive"
	// Working has the rows that the enclosing Recursive of the same Name has added in its last round, without their numbers.
	Working Op = "working"
)

// Kind is the kind of a join.
type Kind string

// The kinds of joins. A right join is a left join with its inputs exchanged.
const (
	Inner Kind = "inner"
	Left  Kind = "left"
	Full  Kind = "full"
	Semi  Kind = "semi"
	Anti  Kind = "anti"
)

// Pairs reports whether the join has the columns of its right side.
func (k Kind) Pairs() bool { return k != Semi && k != Anti }

// Ranking says how a Rank numbers rows that tie. The values are the names of SQL's functions.
type Ranking string

// The rankings.
const (
	RowNumber Ranking = "row_number"
	WithGaps  Ranking = "rank"
	Dense     Ranking = "dense_rank"
)

// Node is one operation. Use Copy, never an assignment, to make a changed one.
type Node struct {
	Op      Op
	In      []*Node        `json:",omitempty"`
	Into    []Column       `json:",omitempty"`
	Exprs   []*scalar.Expr `json:",omitempty"`
	Keys    []ID           `json:",omitempty"`
	Columns [][]ID         `json:",omitempty"`
	Calls   []Call         `json:",omitempty"`
	Order   []Sort         `json:",omitempty"`
	// Ties are the columns that order the rows which Order leaves tied. With them, the result does not depend on which
	// other columns are pruned, so all copies of a subtree choose the same rows.
	Ties  []ID   `json:",omitempty"`
	From  []ID   `json:",omitempty"`
	Time  ID     `json:",omitempty"`
	Name  string `json:",omitempty"`
	Alias string `json:",omitempty"` // the alias of a Table, used only for display
	Layer *Layer `json:",omitempty"`
	// Duplicates says that the rows of a Table change although it has no Keys.
	Duplicates bool `json:",omitempty"`
	// Final is set in the View of a query whose operators must all work in event time.
	Final bool `json:",omitempty"`
	// Updates is set in the View of a query that is like a Final one, except that its last aggregate ShowsOpen.
	Updates bool `json:",omitempty"`
	// KeepsOrder is set in the root of a stored plan. It says that the store has the states for the view's ORDER BY, if
	// there is one. Release d8447103 and earlier ones had none.
	KeepsOrder bool `json:",omitempty"`
	// Hints is set in the root of a stored plan, and holds the hints that were used to order its joins. Later readers
	// of the view need them to arrive at the same operators.
	Hints Hints `json:",omitempty"`
	// SinkKey is set in the root of the stored plan of a sink whose key is added or checked.
	SinkKey *SinkKey `json:",omitempty"`
	// Inherited is set in the root of a stored plan whose operators continue the rows of an earlier version.
	Inherited []Inheritance `json:",omitempty"`
	// Inherits is the element of Inherited for an operator. Package lower sets it in its own copy of the tree.
	Inherits *Inheritance `json:"-"`
	// Known is set by WithKeysOf.
	Known *KnownKeys `json:",omitempty"`
	// Mentions has the offsets of the names in FROM that lead to an input of a query, through views and WITH queries. The
	// outermost comes first. It affects only messages.
	Mentions []int `json:"-"`
	// Written is the construct for which an operator other than a Join exists. It may be nil, and affects only messages.
	Written *Construct `json:"-"`
	// Within has the subqueries around an input of a query, the innermost first. It affects only messages.
	Within []*Construct `json:"-"`
	// Early says that the planner has moved an Unnest before the join whose key it supplies. Only later rules read it.
	Early bool `json:"-"`
	// BelowList says that an input is joined, and that the query has a subquery over a list above that join. It is
	// also set on a Rank or an Over that a search for the nearest rows has put between the two.
	BelowList bool `json:"-"`
	// OthersFail says that only the first input of a Union has rows. The others raise failures.
	OthersFail bool `json:"-"`

	Settings

	derived *properties
}

// Settings are the fields of a Node that name no column.
type Settings struct {
	Kind Kind `json:",omitempty"`
	// Finds is set for a Lookup that is written with FOR SYSTEM_TIME. Mentions then has the offset of that clause.
	Finds Found `json:",omitempty"`
	// NullsMatch makes the null keys of a Join equal.
	NullsMatch bool `json:",omitempty"`
	// Between makes a Join an interval join. It is the closed interval of the right event time minus the left one.
	Between *[2]time.Duration `json:",omitempty"`
	// DropsLate has the sides of an interval join whose late rows it discards, because another join rejects them.
	DropsLate [2]bool `json:",omitzero"`
	// Seeks is the number of leading conditions by which a Join orders its rows, so that it reads only the pairs that
	// satisfy them. Each compares a column of each side by < or <=, and may continue with OR and one boolean column of
	// either side, or of both. If there are two, they have opposite directions.
	Seeks int `json:",omitempty"`
	// Total gives an Aggregate, which has no Keys, one row even without input. Its counts may then be null or zero.
	Total    bool          `json:",omitempty"`
	Distinct bool          `json:",omitempty"`
	Windows  Windows       `json:",omitzero"`
	Ranking  Ranking       `json:",omitempty"`
	Limit    int64         `json:",omitempty"`
	Rows     int64         `json:",omitempty"`
	Range    time.Duration `json:",omitempty"`
	// Closes makes a Rank, an Aggregate or an Over emit each result once, when the watermark is that far past its
	// ClosingTime.
	Closes *time.Duration `json:",omitempty"`
	// Reach is plan.State.Reach for an Aggregate that has Closes.
	Reach time.Duration `json:",omitempty"`
	// ShowsOpen makes an Aggregate with Windows emit each change of a window, instead of its result when it closes. It
	// does the same for a Rank with Closes.
	ShowsOpen bool `json:",omitempty"`
	// Panes is set for an operator that ShowsOpen, and for the View that asks for them.
	Panes Panes `json:",omitzero"`
	// ByTimer says that a Track cannot order its rows by compared values.
	ByTimer bool `json:",omitempty"`
	// Required is the number of leading conditions of a Track without which a filter above it drops the row.
	Required int `json:",omitempty"`
	// KeepsCodes says that a Track stores each failure with its SQLSTATE.
	KeepsCodes bool `json:",omitempty"`
	// Appends is AppendOnly for the subtree of a Shared, once that is planned.
	Appends bool `json:",omitempty"`
	// Fails says that the subtree of a Shared reads an enclosing query, and that a node of it CanFail.
	Fails bool `json:",omitempty"`
}

// Panes says when an Aggregate that ShowsOpen emits its results. The zero value emits each change.
type Panes struct {
	AllowedLateness time.Duration `json:",omitempty"` // see plan.Windows
	// HasEarly and EarlyInterval stand for plan.Windows.Early.
	HasEarly      bool          `json:",omitempty"`
	EarlyInterval time.Duration `json:",omitempty"`
}

// Windows describes tumbling or hopping windows, or else sessions.
type Windows struct {
	Size, Slide time.Duration `json:",omitempty"`
	Gap         time.Duration `json:",omitempty"`
	// Zone, if set, aligns the windows to a local time. Their lengths then vary when the clocks change.
	Zone string `json:",omitempty"`
	// Offset moves the windows. It is from 0 to less than Slide.
	Offset time.Duration `json:",omitempty"`
	// Calendar is window.Layout.Calendar. It requires a Zone.
	Calendar bool `json:",omitempty"`
}

// Months returns the size and the slide of calendar windows in months, and zeros for other windows.
func (w Windows) Months() (size, slide int) {
	layout := window.Layout{Size: int64(w.Size), Slide: int64(w.Slide), Calendar: w.Calendar}
	return layout.Months()
}

// ShareEnds reports whether two windows can have the same end, as hopping ones do where the clocks skip an hour.
func (w Windows) ShareEnds() bool {
	return w.Zone != "" && w.Slide < w.Size && !w.Calendar
}

// Call is a call of a function of package aggfunc.
type Call struct {
	Fn    string
	Param string         `json:",omitempty"`
	Args  []*scalar.Expr `json:",omitempty"`
	// Owner numbers the aggregate function that has the call to itself, from 1. It is 0 if functions may share it.
	Owner int `json:",omitempty"`
	At    int `json:"-"` // the offset in the file, or 0; it affects only messages
}

// Equal reports whether two calls compute the same.
func (c Call) Equal(o Call) bool {
	return c.Fn == o.Fn && c.Param == o.Param && c.Owner == o.Owner && slices.EqualFunc(c.Args, o.Args, (*scalar.Expr).Equal)
}

// Sort is one column of an order. Null is the least value.
type Sort struct {
	Column     ID
	Descending bool `json:",omitempty"`
}

// Sorted lists the columns of an order.
func Sorted(order []Sort) (all []ID) {
	for _, s := range order {
		all = append(all, s.Column)
	}
	return all
}

// IDs lists the IDs of columns.
func IDs(columns []Column) (all []ID) {
	for _, c := range columns {
		all = append(all, c.ID)
	}
	return all
}

// Copy returns a node whose fields may be set. It shares its slices with n.
func (n *Node) Copy() *Node {
	c := *n
	c.derived = nil
	return &c
}

// On returns a copy of n with other inputs.
func (n *Node) On(in ...*Node) *Node {
	c := n.Copy()
	c.In = in
	return c
}

// ClosingTime returns the column from which Closes counts.
func (n *Node) ClosingTime() ID {
	if n.Op == Over {
		return n.Order[0].Column
	}
	return n.Keys[0]
}

// IsStep reports whether the node works on one row at a time.
func (n *Node) IsStep() bool {
	return n.Op == Filter || n.Op == Project || n.Op == Unnest || n.Op == Window
}

// IsInput reports whether a query takes the node's rows as they are, from a table or from another plan.
func (n *Node) IsInput() bool {
	return n.Op == Table || n.Op == View || n.Op == Reference || n.Op == Shared
}

// Expressions lists all expressions of the node itself.
func (n *Node) Expressions() []*scalar.Expr {
	all := slices.Clone(n.Exprs)
	for _, c := range n.Calls {
		all = append(all, c.Args...)
	}
	return all
}

// WithExpressions returns a copy of the node with each of its Expressions replaced by what f returns for it.
func (n *Node) WithExpressions(f func(*scalar.Expr) *scalar.Expr) *Node {
	c := n.Copy()
	c.Exprs = each(n.Exprs, f)
	c.Calls = each(n.Calls, func(x Call) Call { return Call{x.Fn, x.Param, each(x.Args, f), x.Owner, x.At} })
	return c
}

// ReadsClock reports whether one of the node's own expressions reads the clock.
func (n *Node) ReadsClock() bool { return slices.ContainsFunc(n.Expressions(), sqlfunc.ReadsClock) }

// Volatile reports whether one of the node's own Exprs calls a volatile function.
func (n *Node) Volatile() bool { return slices.ContainsFunc(n.Exprs, (*scalar.Expr).Volatile) }

// CanFail reports whether an expression of the node itself can fail for some row. It ignores the conversions of a Table.
// A Recursive counts as failing, because it may never end.
func (n *Node) CanFail() bool {
	if n.Op == Reference {
		return n.Layer.canFail()
	}
	return n.Fails || n.Op == Recursive || n.Op != Table && slices.ContainsFunc(n.Expressions(), sqlfunc.CanFailInPractice)
}

// Contains reports whether f is true for a node of the tree. It does not enter layers: see Search.
func (n *Node) Contains(f func(*Node) bool) bool {
	return f(n) || slices.ContainsFunc(n.In, func(in *Node) bool { return in.Contains(f) })
}

// Uses lists the columns that the node itself reads. A column may occur more than once.
func (n *Node) Uses() []ID {
	if n.Op == Table {
		return nil
	}
	if n.Op == Shared {
		return n.Keys
	}
	return slices.Concat(n.Keys, slices.Concat(n.Columns...), Sorted(n.Order), n.Ties, ColumnsOf(n.Expressions()...))
}

// ColumnsOf lists the columns that expressions read. A column may occur more than once.
func ColumnsOf(exprs ...*scalar.Expr) (all []ID) {
	for _, e := range exprs {
		all = appendColumns(all, e)
	}
	return all
}

func appendColumns(all []ID, e *scalar.Expr) []ID {
	if e.Op == scalar.Column {
		all = append(all, e.Column)
	}
	for _, arg := range e.Args {
		all = appendColumns(all, arg)
	}
	return all
}

// Rewrite returns the tree with each node replaced by what f returns for it, inputs first. f receives a copy.
func (n *Node) Rewrite(f func(*Node) *Node) *Node {
	return f(n.On(each(n.In, func(in *Node) *Node { return in.Rewrite(f) })...))
}

// each applies f to each element of a list, and returns the results.
func each[T, U any](list []T, f func(T) U) (all []U) {
	all = slices.Grow(all, len(list))
	for _, e := range list {
		all = append(all, f(e))
	}
	return slices.Clip(all)
}
