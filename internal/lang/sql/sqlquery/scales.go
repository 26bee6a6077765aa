package sqlquery

import (
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// addScales computes the scales that a view stores with each row. It returns their column, if there are any.
func (b *binder) addScales(view *relation) (added []algebra.ID) {
	view.scaled = nil
	if !slices.ContainsFunc(view.columns, func(c column) bool { return c.Text != nil }) {
		return nil
	}
	origins := algebra.Scales(append(b.ids.Shared(), view.node)...)
	var scales *scalar.Expr
	for i, c := range view.columns {
		if c.Text != nil && origins.AreDeclared(c.Text) {
			scales = sqlfunc.AppendScale(scales, i, c.Value)
			view.scaled = append(view.scaled, i)
		}
	}
	if scales != nil {
		view.node, added = b.ids.Compute(view.node, "scales", scales)
	}
	return added
}

// ScaleLimits returns the largest scale of each numeric result whose scale varies, by name, where that is known.
func (q *Query) ScaleLimits() map[string]int {
	origins := sync.OnceValue(func() sqlfunc.ScaleOrigins { return algebra.Scales(q.Root) })
	limits := map[string]int{}
	for _, c := range q.whole.columns {
		if c.Text == nil || c.Type != sqlfunc.Numeric {
			continue
		}
		if limit := origins().Limit(c.Text); limit.Known {
			limits[c.name] = limit.Digits
		}
	}
	return limits
}

// TextName returns the name under which an algebra.Table has the text of a column that KeepsScale. It is not the name
// of any of the table's columns.
func TextName(c Column, columns []Column) string {
	name := c.Name + "::text"
	for slices.ContainsFunc(columns, func(other Column) bool { return other.Name == name }) {
		name += "'"
	}
	return name
}

// addScaledTexts gives the numbers of a stored view their trailing zeros. rows is the algebra.Table of that view.
func (b *binder) addScaledTexts(view *Relation, rows *relation) {
	for i, c := range view.Columns {
		if !c.KeepsScale {
			continue
		}
		into := b.ids.New(TextName(c, view.Columns), sqlfunc.Text.Column())
		text := sqlfunc.Column(into.ID, c.Name, sqlfunc.Text, true).X
		rows.node.Into = append(rows.node.Into, into)
		rows.node.Exprs = append(rows.node.Exprs, text)
		rows.columns[i].Text = text
	}
}
