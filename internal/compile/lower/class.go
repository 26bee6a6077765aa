package lower

import (
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// label identifies a column by how its values are computed, so the copies of a subtree have the same labels. It is an
// index in labels, plus one.
type label = algebra.ID

type labels struct {
	all      []labelled
	byDigest map[digest]label
	calls    map[callee]digest      // the results of digestOfCall
	joined   map[joinedColumn]label // the results of afterJoin
	scratch  []byte
}

// joinedColumn is a column of one side of a join, at a classifier.depth.
type joinedColumn struct {
	column      label
	side, depth int
}

// afterJoin returns the label that a column has in the rows of a join.
func (ls *labels) afterJoin(c joinedColumn) label {
	l := ls.joined[c]
	if l == 0 {
		if ls.joined == nil {
			ls.joined = map[joinedColumn]label{}
		}
		was := ls.of(c.column)
		l = ls.intern(digestOf(was.digest, c.side, c.depth), was.name, was.title, was.typ)
		ls.joined[c] = l
	}
	return l
}

// callee is what an expression applies.
type callee struct {
	function *scalar.Function
	name     string
}

func (ls *labels) digestOfCall(c callee) digest {
	if ls.calls == nil {
		ls.calls = map[callee]digest{}
	}
	if ls.calls[c] == "" {
		ls.calls[c] = digestOf(c.function, c.name)
	}
	return ls.calls[c]
}

type labelled struct {
	digest digest
	name   string // it does not depend on the query's own names
	title  string // its name in the first query that has it, for messages; it may be empty
	typ    vec.Type
}

func (ls *labels) intern(d digest, name, title string, t vec.Type) label {
	if ls.byDigest[d] == 0 {
		ls.all = append(ls.all, labelled{d, name, title, t})
		if ls.byDigest == nil {
			ls.byDigest = map[digest]label{}
		}
		ls.byDigest[d] = label(len(ls.all))
	}
	return ls.byDigest[d]
}

func (ls *labels) of(l label) labelled { return ls.all[l-1] }

func (ls *labels) digests(list []label) (all []digest) {
	for _, l := range list {
		all = append(all, ls.of(l).digest)
	}
	return all
}

// text returns a canonical text of expressions over labels, which does not depend on how the query spells them.
func (ls *labels) text(exprs ...*scalar.Expr) string {
	b := ls.scratch[:0]
	for _, e := range exprs {
		b = ls.appendText(b, e)
	}
	ls.scratch = b
	return string(b)
}

func (ls *labels) appendText(b []byte, n *scalar.Expr) []byte {
	b = append(b, n.Op...)
	b = strconv.AppendInt(append(b, '/'), int64(len(n.Args)), 10)
	b = append(b, ' ')
	b = append(b, n.Type.Type.String()...)
	b = strconv.AppendInt(append(b, ' '), int64(n.N), 10)
	switch n.Op {
	case scalar.Column:
		b = append(b, ls.of(n.Column).digest...)
	case scalar.Constant:
		b = hex.AppendEncode(append(b, ' '), value.AppendBinary(nil, n.Value.Value))
	case scalar.Apply:
		b = append(b, ls.digestOfCall(callee{n.Func, n.Name})...)
	case scalar.Convert: // its name is a message
	default:
		b = append(b, n.Name...)
	}
	b = append(b, ';')
	for _, arg := range n.Args {
		b = ls.appendText(b, arg)
	}
	return b
}

// class is the set of a query's subtrees that have the same rows. They may differ in their columns: a Project, for
// example, only adds definitions to the class of its input.
type class struct {
	digest digest
	node   *algebra.Node // over labels, and without inputs
	in     []*class
	defs   map[label]definition // the columns that do not simply pass through from the input
	needed map[label]bool

	keepsTime bool          // it is an as-of lookup whose results have an event time
	spread    time.Duration // see planner.Spread

	physical digest // see Lowerer.physical
	paths    []path // nil until it has been lowered
}

// definition says how a class gets a column. If all fields are zero, it is a result of the class's own node.
type definition struct {
	expr *scalar.Expr  // over the class's other columns
	call *algebra.Call // over the columns of its input
	from []label       // the column of each input that it copies; 0 for none
	// converts says that expr gives a decoded column of a table its declared type.
	converts bool
}

// need notes that the rows of the class must have the columns.
func (c *class) need(columns ...label) {
	for _, l := range columns {
		if l == 0 || c.needed[l] {
			continue
		}
		c.needed[l] = true
		switch d, own := c.defs[l]; {
		case !own && len(c.in) == 0: // it belongs to a layer, or to an enclosing query, which only Fingerprint sees
		case !own:
			c.in[0].need(l)
		case d.expr != nil:
			c.need(d.expr.Columns()...)
		case d.call != nil:
			c.in[0].need(algebra.ColumnsOf(d.call.Args...)...)
		default:
			for i, from := range d.from {
				c.in[i].need(from)
			}
		}
	}
}

// classifier finds the classes of one query.
type classifier struct {
	*labels
	classes  map[digest][]*class // several if they take the same rows from different layers
	ofNode   map[*algebra.Node]*class
	subtrees map[string]*class // the shared ones
	labelled algebra.Renaming  // the label of each column, as of the latest node that has it
	depth    int               // the number of correlated subqueries around the current node
	kept     []digest          // one for each call of keep, each operator with a History, and each query with the option emit

	ignoresOwners bool // see algebra.Call.Owner, which does not change what a query computes

	visit func(*algebra.Node) // if set, called for each node while labelled holds that node's labels
}

func newClassifier(ls *labels) *classifier {
	return &classifier{
		labels: ls, classes: map[digest][]*class{}, ofNode: map[*algebra.Node]*class{}, subtrees: map[string]*class{},
		labelled: algebra.Renaming{},
	}
}

// Fingerprint identifies what a query computes. It does not depend on formatting, on the names of aliases and results,
// or on the columns of tables that the query does not read. root may be a tree before or after planning.
func Fingerprint(root *algebra.Node) string {
	k := newClassifier(new(labels))
	k.ignoresOwners = true
	return k.fingerprint(k.classify(root), root)
}

func (k *classifier) fingerprint(c *class, root *algebra.Node) string {
	parts := []any{c.digest, k.digests(k.labelled.All(root.Columns[1]))}
	if len(k.kept) > 0 {
		parts = append(parts, k.kept)
	}
	return string(digestOf(parts...))
}

func (k *classifier) classify(n *algebra.Node) (c *class) {
	switch n.Op {
	case algebra.Table:
		c = k.table(n)
	case algebra.Project:
		c = k.classify(n.In[0])
		k.compute(c, n)
	case algebra.View:
		for _, subtree := range n.In[1:] {
			for i, id := range subtree.Keys {
				k.labelled[id] = k.intern(digestOf("parameter", i), "outer", "", vec.Type{})
			}
			k.subtrees[subtree.Name] = k.classify(subtree)
		}
		c = k.classify(n.In[0])
		c.need(k.labelled.All(n.Uses())...)
		if n.Final {
			k.kept = append(k.kept, digestOf("final", c.digest))
		}
		if n.Updates {
			k.kept = append(k.kept, digestOf("updates", c.digest))
		}
		if n.Panes != (algebra.Panes{}) {
			k.kept = append(k.kept, digestOf("panes", n.Panes))
		}
	case algebra.Shared:
		c = k.reference(n)
	case algebra.Reference:
		c = k.layer(n)
	case algebra.Join, algebra.Lookup:
		c = k.join(n)
	case algebra.Union:
		c = k.union(n)
	case algebra.Track:
		c = k.track(n)
	default:
		c = k.other(n)
	}
	k.ofNode[n] = c
	if history := n.Inherits.OrPlain().History; history != "" {
		k.kept = append(k.kept, digestOf(history))
	}
	if k.visit != nil {
		k.visit(n)
	}
	return c
}

// class returns the class of a node over labels. identity is what distinguishes it besides its settings and inputs.
func (k *classifier) class(n *algebra.Node, in []*class, identity ...any) *class {
	for _, c := range in {
		identity = append(identity, c.digest)
	}
	return k.classWith(digestOf(n.Op, n.Settings, identity), n, in)
}

// classWith returns the class with digest d and the given inputs, and creates it if necessary.
func (k *classifier) classWith(d digest, n *algebra.Node, in []*class) *class {
	for _, c := range k.classes[d] {
		if isSameLayer(c.node.Layer, n.Layer) && slices.Equal(c.in, in) && c.node.Inherits.SameState(n.Inherits) {
			return c
		}
	}
	c := &class{digest: d, node: n.On(), in: in, defs: map[label]definition{}, needed: map[label]bool{}}
	k.classes[d] = append(k.classes[d], c)
	return c
}

// define gives a class a column that the given parts identify.
func (k *classifier) define(c *class, column algebra.Column, name string, d definition, parts ...any) label {
	l := k.intern(digestOf(c.digest, parts), name, column.Name, column.Type)
	if _, known := c.defs[l]; !known {
		c.defs[l] = d
	}
	k.labelled[column.ID] = l
	return l
}

// compute defines the columns of a Project or a Table.
func (k *classifier) compute(c *class, n *algebra.Node) {
	for i, e := range k.labelled.Exprs(n.Exprs) {
		name := "value"
		if n.Op == algebra.Table {
			name = n.Into[i].Name
		}
		k.labelled[n.Into[i].ID] = e.Column
		if e.Op != scalar.Column {
			k.define(c, n.Into[i], name, definition{expr: e, converts: n.Op == algebra.Table}, k.text(e))
		}
	}
}

func (k *classifier) table(n *algebra.Node) *class {
	var names []string
	for _, id := range append(slices.Clip(n.Keys), n.Time) {
		names = append(names, "")
		if id != 0 {
			names[len(names)-1] = n.Column(id).Name
		}
	}
	if n.Duplicates {
		names = append(names, "duplicates")
	}
	c := k.class(n, nil, n.Name, names)
	for i, column := range n.Into {
		for e := range n.Exprs[i].Nodes() {
			if e.Op == scalar.Column {
				column.Type = e.Type.Type
			}
		}
		k.define(c, column, column.Name, definition{}, "decoded", column.Name, column.Type.String())
	}
	k.compute(c, n)
	c.node = k.labelled.Node(n)
	return c
}

func (k *classifier) join(n *algebra.Node) *class {
	var in []*class
	var keys [][]label
	defs := make(map[label]definition, len(n.In[0].Output())+len(n.In[1].Output()))
	depth := k.depth
	for side, input := range n.In {
		if side == 1 && input.Reads(n.In[0]) {
			k.depth++
		}
		in = append(in, k.classify(input))
		if n.Columns != nil {
			keys = append(keys, k.labelled.All(n.Columns[side]))
		}
		for _, column := range input.Output() { // both sides can have the same labels
			from := make([]label, 2)
			from[side] = k.labelled[column.ID]
			l := k.afterJoin(joinedColumn{from[side], side, depth})
			k.labelled[column.ID], defs[l] = l, definition{from: from}
		}
	}
	k.depth = depth
	own := k.labelled.Node(n)
	own.Columns = keys
	compared := append(slices.Concat(keys...), algebra.Sorted(own.Order)...)
	c := k.class(own, in, k.digests(compared), k.text(own.Exprs...))
	if len(c.defs) == 0 {
		c.defs = defs
	} else {
		maps.Copy(c.defs, defs)
	}
	c.need(algebra.ColumnsOf(own.Exprs[own.Seeks:]...)...)
	_, sought := c.limits()
	for side, columns := range sought {
		in[side].need(columns...)
	}
	k.keep(c, own.Keys)
	if n.Op == algebra.Lookup && !n.FindsCurrentRow() {
		c.node.Time = defs[k.labelled[n.AsOf()]].from[0]
		c.keepsTime = n.EventTime() != 0
		in[0].need(c.node.Time)
	}
	for side, key := range keys {
		in[side].need(key...)
	}
	return c
}

// keep makes a join store columns that nothing reads. Copies of the join share it even if they keep different ones.
func (k *classifier) keep(c *class, columns []label) {
	if len(columns) > 0 {
		c.need(columns...)
		c.node.Keys = algebra.Distinct(slices.Concat(c.node.Keys, columns)...)
		k.kept = append(k.kept, digestOf(c.digest, k.digests(columns)))
	}
}

// reference returns the class of a shared subtree. Only Fingerprint sees a shared subtree that reads enclosing queries.
func (k *classifier) reference(n *algebra.Node) *class {
	c := k.subtrees[n.Name]
	if len(n.Keys) > 0 {
		c = k.class(n, []*class{c}, k.digests(k.labelled.All(n.Keys)))
	}
	for i, column := range n.Into {
		k.labelled[column.ID] = k.labelled[n.From[i]]
		if len(n.Keys) > 0 {
			k.define(c, column, "value", definition{}, k.of(k.labelled[n.From[i]]).digest)
		}
	}
	return c
}

func (k *classifier) union(n *algebra.Node) *class {
	var in []*class
	for _, input := range n.In {
		in = append(in, k.classify(input))
	}
	c := k.class(n, in)
	for i, column := range n.Into {
		var from []label
		for _, columns := range n.Columns {
			from = append(from, k.labelled[columns[i]])
		}
		k.define(c, column, k.of(from[0]).name, definition{from: from}, k.digests(from))
	}
	return c
}

// other classifies a node with at most one input.
func (k *classifier) other(n *algebra.Node) *class {
	var in []*class
	for _, input := range n.In {
		in = append(in, k.classify(input))
	}
	own := k.labelled.Node(n)
	own.Keys, own.Ties = algebra.Distinct(own.Keys...), algebra.Distinct(own.Ties...)
	var descending []bool
	for _, s := range own.Order {
		descending = append(descending, s.Descending)
	}
	sorted := algebra.Sorted(own.Order)
	own.Distinct = n.Distinct || n.Op == algebra.Aggregate && n.Windows == algebra.Windows{} && n.AppendOnly() // see dedup
	c := k.class(own, in, k.digests(own.Keys), k.digests(sorted), descending, k.digests(own.Ties), k.text(own.Exprs...))
	for i, call := range own.Calls {
		parts := []any{call.Fn, call.Param, k.text(call.Args...)}
		if call.Owner != 0 && !k.ignoresOwners {
			parts = append(parts, call.Owner)
		}
		k.define(c, n.Into[i], call.Fn, definition{call: &call}, parts...)
	}
	c.node.Calls, c.node.Into = nil, nil
	for i, column := range n.Into[len(n.Calls):] {
		column.ID = k.define(c, column, string(n.Op), definition{}, i)
		c.node.Into = append(c.node.Into, column)
	}
	if len(in) > 0 {
		in[0].need(slices.Concat(own.Keys, sorted, own.Ties, algebra.ColumnsOf(own.Exprs...))...)
	}
	if n.Closes != nil && n.Op != algebra.Aggregate {
		c.spread = max(c.spread, planner.Spread(n))
	}
	if n.Op == algebra.Rank {
		c.need(own.Ties...)
	}
	return c
}
