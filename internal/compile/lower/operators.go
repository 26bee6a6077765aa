package lower

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// nameDigits is how many hexadecimal digits of its digest the name of a state has.
const nameDigits = 16

// stateKinds has the first part of the name of each operator's state.
var stateKinds = map[algebra.Op]string{
	algebra.Single: "groups", algebra.Aggregate: "groups", algebra.Join: "join", algebra.Lookup: "lookup",
	algebra.Rank: "top", algebra.Over: "over", algebra.Track: "track",
}

// These are the same for the tables that lookups add.
const (
	versionsKind = "versions"
	keyedKind    = "keyed"
)

// stateOf returns the name of the state of a class's operator.
func (l *Lowerer) stateOf(c *class) string {
	if c.node.Op == algebra.Aggregate && c.node.Distinct {
		return l.stateName("distinct", c)
	}
	return l.stateName(stateKinds[c.node.Op], c)
}

func (l *Lowerer) stateName(kind string, c *class) string {
	return kind + "." + string(l.physical(c)[:nameDigits])
}

// operator returns the results of the operator of a class, and adds it unless an earlier query has.
func (l *Lowerer) operator(c *class) path {
	for _, in := range c.in {
		l.rows(in) // Result.Tree describes the inputs of a shared operator too
	}
	p, ok := l.shared[l.physical(c)]
	if ok {
		return p
	}
	o := l.build(c)
	var op rel.Operator
	switch c.node.Op {
	case algebra.Single, algebra.Aggregate:
		op = o.aggregate()
	case algebra.Join:
		op = o.join()
	case algebra.Lookup:
		op = o.asOfLookup()
	case algebra.Rank:
		op = o.topN()
	case algebra.Over:
		op = o.over()
	case algebra.Track:
		op = o.track()
	default:
		panic("lower: the planner has left a " + string(c.node.Op))
	}
	p = o.finish(op)
	l.shared[l.physical(c)] = p
	return p
}

// building is an operator while it is being built.
type building struct {
	*Lowerer
	c       *class
	n       *algebra.Node
	results map[label]rel.Column
	names   map[string]int        // how many of its fields have each name
	lazy    map[label]*lazyColumn // the results that later steps compute
}

func (l *Lowerer) build(c *class) *building {
	return &building{
		Lowerer: l, c: c, n: c.node,
		results: map[label]rel.Column{}, names: map[string]int{}, lazy: map[label]*lazyColumn{},
	}
}

// finish adds the operator to the plan, and returns its results.
func (o *building) finish(op rel.Operator) path {
	o.Operators = append(o.Operators, op)
	return path{node: op, columns: o.results, lazy: o.lazy}
}

func (o *building) exchange(key []label) rel.Exchange { return o.exchangeNamed(o.stateOf(o.c), key) }

func (o *building) exchangeNamed(name string, key []label) rel.Exchange {
	x := rel.Exchange{Name: name, Stream: o.query, State: &rel.State{Name: name}}
	for _, column := range key {
		x.Key = append(x.Key, o.ownField(column))
		x.KeyTitles = append(x.KeyTitles, cmp.Or(o.of(column).title, o.of(column).name))
	}
	return x
}

// ownField returns the field of a column under a name that no other field of the operator has.
func (o *building) ownField(column label) types.Field {
	f := o.field(column)
	o.names[f.Name]++
	if o.names[f.Name] > 1 {
		f.Name += "#" + strconv.Itoa(o.names[f.Name])
	}
	return f
}

// result defines a column of the operator's results.
func (o *building) result(column label, f types.Field) rel.Column {
	o.results[column] = o.b.NewColumn(f)
	return o.results[column]
}

// carry adds columns of the inputs to the results of a shuffler.
func (o *building) carry(s *rel.Shuffle, columns []label) {
	clear(o.names) // a field may have the name of the key that it repeats
	for _, column := range columns {
		f, side := o.ownField(column), 0
		if from := o.c.defs[column].from; from != nil && from[0] == 0 {
			side = 1
		}
		s.Fields = append(s.Fields, rel.CarriedField{Column: o.result(column, f), Side: side, OnSide: f.Name})
	}
}

// send adds an input to the operator for each path of one side. fill sets the columns that it sends.
func (o *building) send(x *rel.Exchange, side int, fill func(p *path, in *rel.Input)) {
	for _, p := range o.rows(o.c.in[side]) {
		in := &rel.Input{Side: side}
		fill(&p, in)
		in.Exit = rel.Exit{Step: o.after(p), Path: o.b.NewPath()}
		x.Inputs = append(x.Inputs, in)
	}
}

func (o *building) ids(p *path, columns []label) []rel.ColumnID {
	return rel.IDs(o.ensure(p, columns...))
}

// sent returns the rel.Input.Fields of a path for the carried columns.
func (o *building) sent(p *path, side int, carried []label) []rel.ColumnID {
	all := make([]rel.ColumnID, len(carried))
	for i, column := range carried {
		if from := o.c.defs[column].from; from != nil {
			column = from[side]
		}
		if column != 0 {
			all[i] = o.ensure(p, column)[0].ID
		}
	}
	return all
}

// values returns the calls whose results are the given columns.
func (o *building) values(columns []label) (all []rel.Value) {
	for _, column := range columns {
		call := o.c.defs[column].call
		v := rel.NewValue(o.ownField(column), aggfunc.Named(call.Fn), call.Param, call.Fn+"()", call.Args)
		v.Owner = call.Owner
		all = append(all, v)
	}
	return all
}

// arguments returns the rel.Input.Args of a path for the given results.
func (o *building) arguments(p *path, columns []label) [][]*scalar.Expr {
	all := make([][]*scalar.Expr, len(columns))
	for i, column := range columns {
		for _, e := range o.c.defs[column].call.Args {
			all[i] = append(all[i], o.expr(p, e))
		}
	}
	return all
}

func (o *building) aggregate() rel.Operator {
	if o.n.Distinct {
		return o.dedup()
	}
	called, w := o.called(o.c), o.n.Windows
	a := &rel.Aggregate{Exchange: o.exchange(o.n.Keys), Emit: plan.EmitUpdates, Total: o.n.Total || len(o.c.in) == 0}
	a.Values = o.values(called)
	a.HasGroupingSets = slices.Contains(a.KeyTitles, algebra.GroupingSetName)
	if len(called) == 0 { // a group lasts as long as it counts a row
		a.Values = []rel.Value{rel.NewValue(types.Field{Name: "#rows", Type: types.Int}, aggfunc.Count, "", "count()", nil)}
	}
	if w != (algebra.Windows{}) {
		a.Windows = &plan.Windows{Shape: shape(w), Retention: o.windowRetention(), AllowedLateness: o.n.Panes.AllowedLateness}
		if o.n.Panes.HasEarly {
			a.Windows.Early = new(o.n.Panes.EarlyInterval)
		}
		a.Closes, a.Reach = o.n.Closes, o.n.Reach
		a.WindowLabel = o.step
		if !o.n.ShowsOpen {
			a.Emit = plan.EmitCloses
			a.Windows.HidesOpen = gainsFromHiding(a)
		}
	}
	columns := slices.Concat(algebra.IDs(o.n.Into), o.n.Keys, called, []label{0})
	for i, f := range a.NewResults() {
		a.Results = append(a.Results, o.result(columns[i], f))
	}
	if len(o.c.in) > 0 {
		o.send(&a.Exchange, 0, func(p *path, in *rel.Input) {
			in.Key = o.ids(p, o.n.Keys)
			in.Args = append(o.arguments(p, called), nil)[:len(a.Values)]
		})
	}
	return a
}

// minHiddenWindows is the least number of sliding windows for each row with which hiding them saves time.
const minHiddenWindows = 8

// gainsFromHiding reports whether an aggregate whose open windows nobody reads should store no rows for them.
func gainsFromHiding(a *rel.Aggregate) bool {
	if a.Windows.WhyNotHidden(a.ValueColumns()) != "" {
		return false
	}
	return a.Windows.Keyed() || a.Windows.Shape.Size()/a.Windows.Shape.Slide() >= minHiddenWindows
}

func (l *Lowerer) windowRetention() time.Duration {
	return cmp.Or(l.WindowRetention, plan.DefaultRetention)
}

func shape(w algebra.Windows) window.Windows {
	switch months, every := w.Months(); {
	case w.Gap > 0:
		return window.Session(w.Gap)
	case every < months:
		return window.SlidingMonths(months, every).Offset(w.Offset).Zone(w.Zone)
	case months > 0:
		return window.Months(months).Offset(w.Offset).Zone(w.Zone)
	case w.Slide < w.Size:
		return window.Sliding(w.Size, w.Slide).Offset(w.Offset).Zone(w.Zone)
	}
	return window.Tumbling(w.Size).Offset(w.Offset).Zone(w.Zone)
}

// dedup is the DISTINCT of append-only rows, which stay append-only.
func (o *building) dedup() rel.Operator {
	d, carried := &rel.Dedup{Shuffle: rel.Shuffle{Exchange: o.exchange(o.n.Keys)}}, o.carried(o.c)
	o.carry(&d.Shuffle, carried)
	o.send(&d.Exchange, 0, func(p *path, in *rel.Input) { in.Key, in.Fields = o.ids(p, o.n.Keys), o.sent(p, 0, carried) })
	return d
}

func (o *building) join() rel.Operator {
	n, carried := o.n, o.carried(o.c)
	j := &rel.Join{
		Shuffle: rel.Shuffle{Exchange: o.exchange(n.Columns[0])},
		Pairs:   n.Kind.Pairs(), Semi: n.Kind == algebra.Semi, Between: n.Between, Unbounded: n.Between == nil,
		NullsDistinct: !n.NullsMatch, DropsLate: n.DropsLate,
	}
	j.Outer = [2]bool{n.Kind != algebra.Inner && n.Kind != algebra.Semi, n.Kind == algebra.Full}
	o.carry(&j.Shuffle, carried)
	for _, column := range n.Keys {
		j.Keeps = append(j.Keeps, o.results[column].ID)
	}
	if tested := n.Exprs[n.Seeks:]; len(tested) > 0 {
		j.Condition = o.expr(&path{columns: o.results}, sqlfunc.And(tested...))
	}
	limits, sought := o.c.limits()
	j.Limits = limits
	for side := range 2 {
		o.send(&j.Exchange, side, func(p *path, in *rel.Input) {
			in.Key, in.Fields = o.ids(p, n.Columns[side]), o.sent(p, side, carried)
			in.Order = o.ids(p, sought[side])
		})
	}
	o.noteTableSides(j, carried)
	return j
}

var rankings = map[algebra.Ranking]rel.Ranking{algebra.WithGaps: rel.Rank, algebra.Dense: rel.DenseRank}

func (o *building) topN() rel.Operator {
	t := &rel.TopN{
		Shuffle: rel.Shuffle{Exchange: o.exchange(o.n.Keys)},
		Order:   o.ordering(o.n.Order), Rows: int(o.n.Limit), Ranking: rankings[o.n.Ranking], Closes: o.n.Closes,
		Spread: o.c.spread,
	}
	if o.n.ShowsOpen {
		t.Closes = nil
		t.Ends = o.n.Closes
		t.AllowedLateness = o.n.Panes.AllowedLateness
	}
	carried := algebra.Distinct(slices.Concat(o.n.Ties, o.carried(o.c))...) // the operator breaks ties by its fields
	o.carry(&t.Shuffle, carried)
	t.Results = []rel.Column{o.result(o.n.Into[0].ID, o.ownField(o.n.Into[0].ID))}
	o.send(&t.Exchange, 0, func(p *path, in *rel.Input) {
		in.Key = o.ids(p, o.n.Keys)
		in.Order = o.order(p, o.n.Order)
		in.Fields = o.sent(p, 0, carried)
	})
	return t
}

func (o *building) over() rel.Operator {
	order := slices.Clone(o.n.Order)
	carried := o.carried(o.c)
	called := o.called(o.c)
	for _, column := range o.n.Ties {
		order = append(order, algebra.Sort{Column: column})
	}
	w := &rel.Over{
		Shuffle: rel.Shuffle{Exchange: o.exchange(o.n.Keys)},
		Order:   o.ordering(order), Rows: o.n.Rows, Range: o.n.Range, Closes: o.n.Closes,
		Spread: o.c.spread,
	}
	w.ClosesKeys = w.Closes != nil && w.Range == 0 && slices.Contains(o.n.Keys, o.n.ClosingTime())
	o.carry(&w.Shuffle, carried)
	w.Values = o.values(called)
	for i, v := range w.Values {
		w.Results = append(w.Results, o.result(called[i], v.Field))
	}
	o.send(&w.Exchange, 0, func(p *path, in *rel.Input) {
		in.Key = o.ids(p, o.n.Keys)
		in.Order = o.order(p, order)
		in.Fields = o.sent(p, 0, carried)
		in.Args = o.arguments(p, called)
	})
	return w
}

// ordering converts a sort order to a rel.Ordering. An empty order becomes a sort by one constant, because the
// operators would take an empty one to mean event time.
func (o *building) ordering(order []algebra.Sort) (described rel.Ordering) {
	if len(order) == 0 {
		return rel.Ordering{Descending: []bool{false}, Text: "any order"}
	}
	var texts []string
	for _, s := range order {
		described.Descending = append(described.Descending, s.Descending)
		texts = append(texts, o.of(s.Column).name)
		if s.Descending {
			texts[len(texts)-1] = fmt.Sprint(o.of(s.Column).name, " desc")
		}
	}
	described.Text = strings.Join(texts, ", ")
	return described
}

// order returns the rel.Input.Order of a path.
func (o *building) order(p *path, order []algebra.Sort) []rel.ColumnID {
	if len(order) > 0 {
		return o.ids(p, algebra.Sorted(order))
	}
	constant := o.b.NewColumn(types.Field{Type: types.Int})
	p.node = &rel.Project{Step: o.after(*p), Exprs: []*scalar.Expr{algebra.Int(0)}, Into: []rel.Column{constant}}
	return []rel.ColumnID{constant.ID}
}
