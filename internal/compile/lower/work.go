package lower

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// A query computes more than its Fingerprint covers. It shares the operators of the materialized views that it reads,
// so it also computes the columns of those operators that it does not read.

// Work is the set of relations and columns that a plan computes, each identified by what it holds.
type Work map[digest]Item

// Item describes a relation or a column of a Work.
type Item struct {
	// CanFail says that it has an expression which fails for some rows, other than the conversion of a table's column.
	CanFail bool
	// OfStream says that a table without stored rows feeds it.
	OfStream bool
	// HasState says that it is a relation whose operator stores rows, other than a table, or the result of one of
	// its aggregate functions.
	HasState bool
	// Table is set for the column of a table, before or after its conversion.
	Table string
}

// Without returns the items that other lacks.
func (w Work) Without(other Work) Work {
	rest := Work{}
	for d, item := range w { // order: a map is made
		if _, has := other[d]; !has {
			rest[d] = item
		}
	}
	return rest
}

// Only returns the items for which f is true.
func (w Work) Only(f func(Item) bool) Work {
	some := maps.Clone(w)
	maps.DeleteFunc(some, func(_ digest, item Item) bool { return !f(item) })
	return some
}

// Has reports whether f is true for an item.
func (w Work) Has(f func(Item) bool) bool { return len(w.Only(f)) > 0 }

// Surveyor finds the Work of planned queries. The zero value is ready for use.
type Surveyor struct {
	labels
	layers map[*algebra.Layer]*class
}

// Query returns all that a plan computes.
func (s *Surveyor) Query(root *algebra.Node) Work {
	k, v := newClassifier(&s.labels), s.newSurvey()
	c := k.classify(root)
	v.addRows(c)
	v.addColumns(c, k.labelled.All(root.Columns[1]))
	return v.work
}

// ForReaders returns the part of a view's plan that each of its readers computes. That leaves out the expressions after
// its last operator, which a reader computes only if it needs them.
func (s *Surveyor) ForReaders(root *algebra.Node) Work {
	v := s.newSurvey()
	v.addRows(newClassifier(&s.labels).classify(root))
	return v.work
}

// Tables returns all columns of the tables that a plan reads, whether or not it computes them.
func (s *Surveyor) Tables(root *algebra.Node) Work {
	read, all := s.newSurvey(), s.newSurvey()
	read.addRows(newClassifier(&s.labels).classify(root))
	for c := range read.ofStream { // order: a map is made
		if c.node.Op == algebra.Table {
			all.addRows(c)
			all.addColumns(c, algebra.IDs(c.node.Into))
		}
	}
	return all.work
}

// survey collects one Work. It follows what Lowerer.rows does.
type survey struct {
	*Surveyor
	work     Work
	ofStream map[*class]bool // for each class that has been added
	added    map[classColumn]bool
}

type classColumn struct {
	class  *class
	column label
}

func (s *Surveyor) newSurvey() *survey {
	if s.layers == nil {
		s.layers = map[*algebra.Layer]*class{}
	}
	return &survey{Surveyor: s, work: Work{}, ofStream: map[*class]bool{}, added: map[classColumn]bool{}}
}

// inputs returns the classes that c reads. The input of a reference is the root of its layer.
func (v *survey) inputs(c *class) []*class {
	layer := c.node.Layer
	if layer == nil {
		return c.in
	}
	if v.layers[layer] == nil {
		v.layers[layer] = newClassifier(&v.labels).classify(layer.Root)
	}
	return []*class{v.layers[layer]}
}

// addRows adds a class with its inputs, and the columns that are computed even if no later step reads them.
func (v *survey) addRows(c *class) {
	if _, added := v.ofStream[c]; added {
		return
	}
	n := c.node
	ofStream := n.Op == algebra.Table && n.AppendOnly()
	for _, in := range v.inputs(c) {
		v.addRows(in)
		ofStream = ofStream || v.ofStream[in]
	}
	v.ofStream[c] = ofStream
	if n.Op == algebra.Reference {
		return
	}
	v.work[c.digest] = Item{
		CanFail:  n.Op != algebra.Table && canFail(n.Exprs...),
		OfStream: ofStream,
		HasState: isOperator(n),
	}
	for side, in := range c.in {
		v.addColumns(in, operands(c, side))
	}
	if n.Op == algebra.Table || n.Op == algebra.Filter {
		return
	}
	for column := range c.needed { // order: a map is made
		if c.defs[column].expr == nil {
			v.addColumn(c, column)
		}
	}
}

// operands lists the columns of an input that decide which rows a class has, apart from those that the class carries.
func operands(c *class, side int) (all []label) {
	switch n := c.node; n.Op {
	case algebra.Union:
		return nil
	case algebra.Join, algebra.Lookup:
		_, sought := c.limits()
		return slices.Concat(n.Columns[side], sought[side])
	case algebra.Track:
		for _, condition := range n.Exprs {
			_, args := splitTest(n, len(c.in), condition)
			all = append(all, algebra.ColumnsOf(args[side]...)...)
		}
		return all
	default:
		return n.Uses()
	}
}

func (v *survey) addColumns(c *class, columns []label) {
	for _, column := range columns {
		v.addColumn(c, column)
	}
}

// addColumn adds a column of a class that has been added, with those that it is computed from.
func (v *survey) addColumn(c *class, column label) {
	if column == 0 || v.added[classColumn{c, column}] {
		return
	}
	v.added[classColumn{c, column}] = true
	item := Item{OfStream: v.ofStream[c]}
	d, own := c.defs[column]
	switch {
	case !own:
		v.addColumn(v.inputs(c)[0], column)
		return
	case d.expr != nil:
		item.CanFail = canFail(d.expr)
		v.addColumns(c, d.expr.Columns())
	case d.call != nil:
		item.CanFail = canFail(d.call.Args...)
		item.HasState = true
		v.addColumns(c.in[0], algebra.ColumnsOf(d.call.Args...))
	case d.from != nil:
		for side, from := range d.from {
			v.addColumn(c.in[side], from)
		}
	}
	if c.node.Op == algebra.Table && (d.expr == nil || slices.Contains(algebra.IDs(c.node.Into), column)) {
		item = Item{OfStream: item.OfStream, Table: c.node.Name}
	}
	v.work[v.of(column).digest] = item
}

func canFail(exprs ...*scalar.Expr) bool { return slices.ContainsFunc(exprs, sqlfunc.CanFailOnValues) }
