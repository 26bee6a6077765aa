package lower

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// Outline describes a planned query for comparison with another version of it. Its digests are made of origins.
type Outline struct {
	// Operators are those that a stream feeds, each after its inputs.
	Operators []*Outlined
	// Results describes the input of the view or sink itself.
	Results Intake
	// Computes covers the rows and the columns of the results.
	Computes string
}

// Outlined is an operator of an Outline.
type Outlined struct {
	algebra.Inheritance
	Intake
	// States names its state. For a lookup, that of the table's versions comes first.
	States []string
	// Key covers its kind, its fixedSettings, its key and its streams. Only an operator with the same Key can take its
	// rows.
	Key string
	// Groups is set for an aggregate of append-only rows. It is like Key, but stays the same if the joins before it change.
	Groups string
	// Joins has the Key of each join and lookup up to it, sorted.
	Joins []string
	// IsJoin says that it is a join or a lookup.
	IsJoin bool
	// Counts covers the steps from the tables to the operator.
	Counts string
	// Stores covers the columns that it stores, in any order.
	Stores string
	// Columns are those that it stores, in their order. It is nil for an aggregate, whose cells a migration can reorder.
	Columns []string
	// Values describes the same columns without their types.
	Values []string
	// Conditions are those on its key that test its input.
	Conditions []string
	// CanFail says that an expression on the way into it can fail.
	CanFail bool
}

// Intake describes what an operator receives.
type Intake struct {
	// Appends says that some of its input is append-only.
	Appends bool
	// Appenders and Updaters name the states whose results it receives, as append-only and as updating rows.
	Appenders, Updaters []string
	// Updates covers the steps between the Updaters and the operator.
	Updates string
	// Steps is like Updates, but leaves out the columns. It is set only for Outline.Results.
	Steps string
}

// OutlineOf describes a plan. tables has the present names of the streams that have been renamed since it was made.
func OutlineOf(root *algebra.Node, tables map[string]string) Outline {
	root = inherited(root)
	o := outliner{forest: newForest(root), appends: map[*class]bool{}, streams: map[*class][]string{}, joins: map[*class][]string{}}
	withTables := func() *origins {
		all := newOrigins(&o.labels, o.lowered)
		all.tables = tables
		return all
	}
	o.origins = withTables()
	o.untyped = withTables()
	o.untyped.ignoresTypes = true
	o.uncased = withTables()
	o.uncased.ignoresTypes = true
	o.uncased.ignoresCase = true
	o.unjoined = withTables()
	o.unjoined.ignoresTypes = true
	o.unjoined.ignoresJoins = true
	var out Outline
	seen := map[[2]string]bool{}
	for _, n := range o.nodes {
		o.note(n)
		if h := n.Inherits; h != nil && o.streams[o.ofNode[n]] != nil && !seen[[2]string{h.View, h.Rows}] {
			seen[[2]string{h.View, h.Rows}] = true
			out.Operators = append(out.Operators, o.operator(n))
		}
	}
	c := o.ofNode[root]
	columns := o.origins.columns(c, o.results)
	steps := o.receive(&out.Results, c, o.origins)
	out.Results.Steps = string(steps)
	out.Results.Updates = string(digestOf(steps, columns))
	out.Computes = string(digestOf(o.origins.rows(c), columns))
	return out
}

type outliner struct {
	*forest
	origins  *origins // with the present names of the streams; the inherited orders go by those of the forest
	untyped  *origins // likewise, with ignoresTypes
	uncased  *origins // like untyped, with ignoresCase too
	unjoined *origins // like untyped, with ignoresJoins too
	appends  map[*class]bool
	joins    map[*class][]string // Outlined.Joins, including the class itself
	streams  map[*class][]string // those that feed each class, sorted
}

// note records the properties of a node's class. Its inputs have been noted.
func (o outliner) note(n *algebra.Node) {
	c := o.ofNode[n]
	if _, noted := o.appends[c]; noted {
		return
	}
	o.appends[c] = n.AppendOnly()
	var streams, joins []string
	if n.Op == algebra.Table && o.appends[c] {
		streams = []string{o.origins.tableName(c)}
	}
	for _, in := range o.origins.inputs(c) {
		streams = append(streams, o.streams[in]...)
		joins = append(joins, o.joins[in]...)
	}
	slices.Sort(streams)
	o.streams[c] = slices.Compact(streams)
	if isJoin(n) {
		joins = append(joins, o.keyOf(c))
	}
	slices.Sort(joins)
	o.joins[c] = slices.Compact(joins)
}

// keyOf returns Outlined.Key.
func (o outliner) keyOf(c *class) string {
	return string(digestOf(o.uncased.keyWith(c, fixedSettings(c.node)), o.streams[c]))
}

func (o outliner) operator(n *algebra.Node) *Outlined {
	c := o.ofNode[n]
	x := &Outlined{
		Inheritance: *n.Inherits, States: []string{o.stateOf(c)},
		Key: o.keyOf(c), Counts: string(o.untyped.rows(c)), Joins: o.joins[c], IsJoin: isJoin(n),
		CanFail: n.CanFail() || slices.ContainsFunc(stepsBefore(n), (*algebra.Node).CanFail),
	}
	if n.Op == algebra.Lookup && !n.FindsInTable() {
		x.States = slices.Insert(x.States, 0, o.stateName(versionsKind, c))
	}
	for _, condition := range o.keyConditions(n) {
		x.Conditions = append(x.Conditions, condition.id)
	}
	stored := slices.Concat(o.carried(c), o.called(c))
	x.Stores = string(digestOf(slices.Sorted(slices.Values(o.origins.columns(c, stored)))))
	if n.Op != algebra.Aggregate || c.node.Distinct {
		for _, column := range stored {
			x.Columns = append(x.Columns, string(o.origins.column(c, column)))
			x.Values = append(x.Values, string(o.untyped.column(c, column)))
		}
	}
	updates := []any{o.untyped.step(c)}
	for side, in := range c.in {
		if side == 1 && n.FindsInTable() { // it receives no rows of the table
			break
		}
		steps := o.receive(&x.Intake, in, o.untyped)
		if o.appends[in] {
			continue
		}
		ofOtherSide := func(column label) bool { return c.defs[column].from != nil && c.defs[column].from[side] == 0 }
		sent := o.untyped.columns(c, slices.DeleteFunc(slices.Clone(stored), ofOtherSide))
		slices.Sort(sent)
		updates = append(updates, steps, sent)
	}
	x.Updates = string(digestOf(updates...))
	if n.Op == algebra.Aggregate && x.Updaters == nil {
		x.Groups = string(o.unjoined.key(c))
	}
	return x
}

// fixedSettings returns the settings of an operator without those that an edit may change while it keeps its rows.
func fixedSettings(n *algebra.Node) algebra.Settings {
	fixed := n.Settings
	fixed.ShowsOpen = false
	fixed.Panes = algebra.Panes{}
	fixed.Reach = 0
	if fixed.Closes != nil {
		fixed.Closes = new(time.Duration)
	}
	if fixed.Between != nil {
		fixed.Between = new([2]time.Duration)
	}
	return fixed
}

// receive adds the producers of a class's rows to an intake. It returns a digest of the steps of the updating rows.
func (o outliner) receive(to *Intake, c *class, from *origins) digest {
	var steps []any
	switch n := c.node; {
	case n.Op == algebra.Reference, n.FindsCurrentRow():
		return o.receive(to, from.inputs(c)[0], from)
	case n.Op == algebra.Table && o.appends[c]:
	case n.Op == algebra.Table:
		to.Updaters = append(to.Updaters, n.Name)
	case isOperator(n) && o.appends[c]:
		to.Appenders = append(to.Appenders, o.stateOf(c))
	case isOperator(n):
		to.Updaters = append(to.Updaters, o.stateOf(c))
	default:
		steps = append(steps, from.step(c))
		for _, in := range c.in {
			steps = append(steps, o.receive(to, in, from))
		}
	}
	if o.appends[c] {
		to.Appends = true
		return ""
	}
	return digestOf(steps...)
}
