package sqlquery

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// OnRead is what readers compute of a materialized view that cannot be maintained entirely. They only copy it, so they
// can share it.
type OnRead struct {
	// Reads names the tables, views and stored parts that it is computed from. They are sorted.
	Reads []string
	// Note describes it in the output of EXPLAIN.
	Note string

	view    string
	columns []Column
	rest    relation // see planner.Split
}

// Split stores the parts of a view's query that can be maintained, and returns the rest.
func (q *Query) Split(storage planner.Storage) (*OnRead, error) {
	o := &OnRead{view: q.Root.Name, columns: q.Columns, rest: q.result}
	var needed []algebra.ID
	for _, v := range slices.Concat(o.rest.values(), valuesOf(o.rest.order)) {
		needed = append(needed, v.X.Columns()...)
		if v.Text != nil {
			needed = append(needed, v.Text.Columns()...)
		}
	}
	root := q.Root.Copy()
	root.Columns = [][]algebra.ID{needed, nil}
	var err error
	if o.rest.node, err = planner.Split(root, q.IDs, storage); err != nil {
		return nil, err
	}
	o.rest.node.Contains(func(n *algebra.Node) bool {
		if n.Op == algebra.Table && !slices.Contains(o.Reads, n.Name) {
			o.Reads = append(o.Reads, n.Name)
		}
		return false
	})
	slices.Sort(o.Reads)
	return o, nil
}

// OrderIn returns the leading keys of the view's ORDER BY that are plain columns of a part.
func (o *OnRead) OrderIn(part *Query, locale sqlfunc.Locale) (all []OrderColumn) {
	for _, key := range o.rest.order {
		i := slices.Index(part.Root.Columns[0], sqlfunc.Key(key.Value).Column)
		if i < 0 || key.Type.Array || key.Type.Is(sqlfunc.Bytea) {
			break
		}
		c := OrderColumn{Position: i, Descending: key.descending, NullsFirst: key.nullsFirst}
		if locale.Collation != "" { // the part knows no collations, and takes a uuid for a text
			c.Collation = cmp.Or(locale.OrderOf(key.Type, key.Collation.Name), collation.C)
		}
		all = append(all, c)
	}
	return all
}

// IndexIn returns the leading columns of an index on the view that are plain columns of a part.
func (o *OnRead) IndexIn(part *Query, index []OrderColumn, locale sqlfunc.Locale) (all []OrderColumn) {
	for _, c := range index {
		v := o.rest.columns[c.Position].Value
		c.Position = slices.Index(part.Root.Columns[0], o.Column(c.Position))
		if c.Position < 0 || sqlfunc.CheckComparable(part.Columns[c.Position].Type) != nil {
			break
		}
		c.Collation = cmp.Or(c.Collation, v.Collation.Name)
		if locale.Collation != "" { // as in OrderIn
			c.Collation = cmp.Or(locale.OrderOf(v.Type, c.Collation), collation.C)
		}
		all = append(all, c)
	}
	return all
}

// Column returns the column of the tree from which the view has the one at a position.
func (o *OnRead) Column(position int) algebra.ID {
	return o.original(o.rest.columns[position].X.Column)
}

// original returns the column of which another is only a copy, or else that one.
func (o *OnRead) original(c algebra.ID) algebra.ID {
	from := c
	o.rest.node.Contains(func(n *algebra.Node) bool {
		i := slices.Index(algebra.IDs(n.Into), c)
		if i >= 0 && n.Op == algebra.Project && n.Exprs[i].Column != 0 {
			from = o.original(n.Exprs[i].Column)
		}
		return i >= 0
	})
	return from
}

// computedOnRead binds a view that has an OnRead, which an ad hoc query reads at the given offset.
func (b *binder) computedOnRead(v *Relation, at int) relation {
	o, renamed := v.onRead, algebra.Renaming{}
	if !slices.Contains(b.outermost.Notes, o.Note) {
		b.outermost.Notes = append(b.outermost.Notes, o.Note)
	}
	now := b.Call("now", at)
	if b.failed() {
		return unknownRelation()
	}
	adapt := func(e *expr) *expr { return sqlexpr.InView(sqlfunc.ReplaceClock(e, now.X), o.view) }
	r := o.rest.mapped(adapt)
	r.node = r.node.Rewrite(func(n *algebra.Node) *algebra.Node {
		if n.Op == algebra.Table {
			return b.inputOf(v, n, renamed, at)
		}
		for _, c := range n.Into {
			renamed[c.ID] = b.ids.New(c.Name, c.Type).ID
		}
		return renamed.Node(n).WithExpressions(adapt)
	})
	if b.failed() {
		return unknownRelation()
	}
	for i := range r.columns {
		r.columns[i].at = at
	}
	return r.mapped(renamed.Expr)
}

// inputOf binds a table of a view's OnRead, and adds its columns to renamed.
func (b *binder) inputOf(v *Relation, table *algebra.Node, renamed algebra.Renaming, at int) *algebra.Node {
	var rows relation
	if input := withName(v.declaredIn.Relations, table.Name); input.onRead != nil {
		rows = b.copyOf(b.view(input, at))
	} else {
		rows = b.table(input, "")
	}
	for _, wanted := range table.Into {
		i := slices.IndexFunc(rows.columns, func(c column) bool { return c.name == wanted.Name })
		if i < 0 {
			b.ErrorOf(pgerror.UndefinedColumn, ErrNotFilled, at, "",
				"view %s needs column %s of %s, which has not been computed yet", v.Name, wanted.Name, table.Name)
			break
		}
		renamed[wanted.ID] = rows.columns[i].X.Column
	}
	return rows.node
}
