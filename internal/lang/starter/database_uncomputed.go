package starter

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/plan"
)

// PostgreSQL expands the * of a subquery, so a view can name a generated column that it never uses. If the expression is
// not supported, the file still declares that column. With store = 'used', the pipeline then does without its values.

func (d *declaredTable) declaresUncomputed(name string) bool {
	return slices.ContainsFunc(d.columns, func(c declaredColumn) bool { return c.Name == name && c.isUncomputed })
}

// leaveOutUncomputed removes the columns that cannot be computed, unless one of some views names them.
func (d *declaredTable) leaveOutUncomputed(views []*pgsource.SchemaView) {
	d.columns = slices.DeleteFunc(d.columns, func(c declaredColumn) bool {
		names := func(v *pgsource.SchemaView) bool {
			return slices.Contains(v.Needs.Reads, pgsource.ColumnName{Name: d.Name, Column: c.Name})
		}
		if !c.isUncomputed || slices.ContainsFunc(views, names) {
			return false
		}
		d.remarks = append(d.remarks, wrapped("Left out: "+d.unusable[c.Name]))
		return true
	})
}

// leaveOutUnnamed removes the columns that cannot be computed, and that no moved view names.
func (f *databaseFile) leaveOutUnnamed() {
	var moved []*pgsource.SchemaView
	for _, v := range f.moved {
		moved = append(moved, v.SchemaView)
	}
	for _, t := range f.tables {
		t.leaveOutUncomputed(moved)
	}
}

// validateViews checks the file with some views. It also fails if they need the values of a column that cannot be computed.
func (f *databaseFile) validateViews(views []*declaredView) (*plan.Outline, error) {
	outline, err := f.Validate(f.text(f.admitted, f.admitted, views))
	if err != nil {
		return nil, err
	}
	for _, t := range f.admitted {
		r := outline.Relation(t.String())
		if r == nil || !r.Stored {
			continue
		}
		if i := slices.IndexFunc(r.Columns, func(c plan.RelationColumn) bool { return t.declaresUncomputed(c.Name) }); i >= 0 {
			return nil, errors.New(t.unusable[r.Columns[i].Name])
		}
	}
	return outline, nil
}
