package lower

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// The digest of a label covers everything upstream, so nearly any edit of a query changes it. The origin of a column
// covers only the expressions that compute it from the columns of tables. It survives an edited filter, and another
// declared type in a stream. Stored plans contain origins, so a change to what they cover is a change of the format.

// origins computes the origins of columns, and similar digests of rows.
type origins struct {
	*labels
	// tables has the present names of renamed streams.
	tables map[string]string
	// ignoresTypes also leaves out the declared types of tables with a key, the widths of numbers, and algebra.Panes.
	// Such digests are never stored.
	ignoresTypes bool
	// ignoresJoins gives a column the same origin before and after a join or a lookup. It is not stored either.
	ignoresJoins bool
	// ignoresCase leaves out the rules by which functions such as lower change a text. It is not stored either.
	ignoresCase bool
	// layer returns the class of a layer's results.
	layer func(*algebra.Layer) *class

	ofColumn map[classColumn]digest
	ofRows   map[*class]digest
}

func newOrigins(ls *labels, layer func(*algebra.Layer) *class) *origins {
	return &origins{labels: ls, layer: layer, ofColumn: map[classColumn]digest{}, ofRows: map[*class]digest{}}
}

// inputs returns the classes that c reads. The input of a reference is the root of its layer.
func (o *origins) inputs(c *class) []*class {
	if c.node.Op == algebra.Reference {
		return []*class{o.layer(c.node.Layer)}
	}
	return c.in
}

func (o *origins) tableName(c *class) string {
	if name, renamed := o.tables[c.node.Name]; renamed {
		return name
	}
	return c.node.Name
}

func (o *origins) columns(c *class, columns []label) (all []digest) {
	for _, column := range columns {
		all = append(all, o.column(c, column))
	}
	return all
}

// column returns the origin of a column of a class.
func (o *origins) column(c *class, column label) digest {
	key := classColumn{c, column}
	if column != 0 && o.ofColumn[key] == "" {
		o.ofColumn[key] = o.derive(c, column)
	}
	return o.ofColumn[key]
}

func (o *origins) derive(c *class, column label) digest {
	switch d, own := c.defs[column]; {
	case !own:
		return o.column(o.inputs(c)[0], column)
	case c.node.Op == algebra.Table && (d.expr == nil || d.converts && (c.node.AppendOnly() || o.ignoresTypes)):
		return digestOf(o.tableName(c), o.of(column).name)
	case d.expr != nil:
		return o.expr(c, d.expr)
	case d.call != nil:
		return digestOf(d.call.Fn, d.call.Param, o.exprs(c.in[0], d.call.Args))
	case c.node.FindsCurrentRow() && d.from[0] != 0: // like a filter, the lookup only passes the column on
		return o.column(c.in[0], d.from[0])
	case o.ignoresJoins && isJoin(c.node) && d.from != nil:
		side := slices.IndexFunc(d.from, func(source label) bool { return source != 0 })
		return o.column(c.in[side], d.from[side])
	case d.from != nil:
		var from []digest
		for side, source := range d.from {
			from = append(from, o.column(c.in[side], source))
		}
		return digestOf(from)
	}
	return digestOf(c.node.Op, slices.Index(algebra.IDs(c.node.Into), column))
}

func (o *origins) exprs(c *class, exprs []*scalar.Expr) (all []digest) {
	for _, e := range exprs {
		all = append(all, o.expr(c, e))
	}
	return all
}

// expr returns the origin of an expression over the columns of a class.
func (o *origins) expr(c *class, e *scalar.Expr) digest {
	if o.ignoresTypes {
		e = withoutWidths(e)
	}
	if o.ignoresCase {
		e = withoutCaseRules(e)
	}
	return o.digestOver(e, func(column label) digest { return o.column(c, column) })
}

// withoutWidths returns an expression that stands for e, and for each that differs from it only in the widths of numbers.
func withoutWidths(e *scalar.Expr) *scalar.Expr {
	isWidening := e.Op == scalar.Convert && e.Type.Kind == vec.Decimal && e.Args[0].Type.Kind == vec.Int
	if isWidening {
		return withoutWidths(e.Args[0])
	}
	plain := *e
	isExact := e.Type.Kind == vec.Int || e.Type.Kind == vec.Decimal
	switch operation := sqlfunc.ExactOperation(e); {
	case operation != "":
		plain = scalar.Expr{Op: "exact", Name: operation}
	case isExact && e.Op == scalar.Constant:
		plain = scalar.Expr{Op: "number", Name: e.Value.Value.String()}
	case isExact:
		plain.Type.Type = vec.Type{Kind: vec.Decimal}
	}
	plain.Args = nil
	for _, arg := range e.Args {
		plain.Args = append(plain.Args, withoutWidths(arg))
	}
	return &plain
}

// withoutCaseRules returns an expression that stands for e under any lc_ctype.
func withoutCaseRules(e *scalar.Expr) *scalar.Expr {
	plain := *e
	if mapping := sqlfunc.CaseMappingOf(e); mapping != "" {
		plain = scalar.Expr{Op: "case", Name: string(mapping)}
	}
	plain.Args = lists.Map(e.Args, withoutCaseRules)
	return &plain
}

// digestOver returns the digest of an expression, given those of its columns.
func (ls *labels) digestOver(e *scalar.Expr, column func(algebra.ID) digest) digest {
	if e.Op == scalar.Column {
		return column(e.Column)
	}
	bare := *e
	bare.Args = nil
	parts := []any{ls.text(&bare)}
	for _, arg := range e.Args {
		parts = append(parts, ls.digestOver(arg, column))
	}
	return digestOf(parts...)
}

// key covers what decides where an operator stores a row: its kind, its settings, its key and its order.
func (o *origins) key(c *class) digest {
	settings := c.node.Settings
	if o.ignoresTypes {
		settings.Panes = algebra.Panes{}
	}
	return o.keyWith(c, settings)
}

// keyWith is key for an operator with other settings.
func (o *origins) keyWith(c *class, settings algebra.Settings) digest {
	parts := []any{c.node.Op, settings}
	for _, s := range c.node.Order {
		parts = append(parts, s.Descending)
	}
	for side, in := range c.in {
		parts = append(parts, o.columns(in, keyOperands(c, side)))
	}
	return digestOf(parts...)
}

func keyOperands(c *class, side int) []label {
	if n := c.node; n.Op == algebra.Rank || n.Op == algebra.Over {
		return slices.Concat(n.Keys, algebra.Sorted(n.Order))
	}
	return operands(c, side)
}

// step covers what the node of a class does to its input.
func (o *origins) step(c *class) digest {
	switch n := c.node; n.Op {
	case algebra.Table:
		return digestOf(o.tableName(c))
	case algebra.Filter, algebra.Unnest:
		return digestOf(n.Op, slices.Sorted(slices.Values(o.exprs(c.in[0], n.Exprs))))
	case algebra.Join:
		return digestOf(o.key(c), o.exprs(c, n.Exprs))
	case algebra.Track:
		parts := []any{o.key(c)}
		for _, e := range n.Exprs { // the key has their columns
			parts = append(parts, o.digestOver(e, func(label) digest { return "" }))
		}
		return digestOf(parts...)
	case algebra.Rank, algebra.Over:
		return digestOf(o.key(c), o.columns(c.in[0], n.Ties))
	default:
		return o.key(c)
	}
}

// rows covers all steps from the tables to a class.
func (o *origins) rows(c *class) digest {
	if c.node.Op == algebra.Reference {
		return o.rows(o.inputs(c)[0])
	}
	if o.ofRows[c] == "" {
		parts := []any{o.step(c)}
		for _, in := range c.in {
			parts = append(parts, o.rows(in))
		}
		o.ofRows[c] = digestOf(parts...)
	}
	return o.ofRows[c]
}

// inheritedOrder sorts some columns of a class as its algebra.Inheritance lists them.
func (o *origins) inheritedOrder(c *class, columns []label) []label {
	fields := c.node.Inherits.OrPlain().Fields
	if fields == nil {
		return columns
	}
	position := func(column label) int { return slices.Index(fields, string(o.column(c, column))) }
	slices.SortStableFunc(columns, func(a, b label) int { return position(a) - position(b) })
	return columns
}
