package sqlfile

import (
	"slices"

	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// ComputeGenerated is the option that says whether a table computes its generated columns, or reads them.
const ComputeGenerated = "compute_generated"

// remedyReadGenerated is the remedy for a column that cannot be computed.
const remedyReadGenerated = "if the input has the column, add the option " + ComputeGenerated + " = false"

// readComputeGenerated returns the value of that option. By default, only the changes of a database bring their own values.
func (r *reader) readComputeGenerated(t *Table, isReplicated bool) bool {
	i := slices.IndexFunc(t.Options, func(o Option) bool { return o.Name() == ComputeGenerated })
	if i < 0 {
		return len(t.generated) > 0 && !hasChanges(t.Options)
	}
	o := t.Options[i]
	if isReplicated {
		r.errorf(o.At, "remove "+ComputeGenerated, "a table of the connector postgres always computes its generated columns")
		return false
	}
	v := o.Values[len(o.Values)-1] // so that ALTER TABLE can replace it
	on, err := setting.ParseBool(v.Text)
	if err != nil {
		r.errorf(v.At, "", "%s must be true or false", ComputeGenerated)
	}
	return on
}

// computeGenerated binds the generated columns of a table with that option, and returns the table as its records have it.
//
// Queries compute the columns that they read. The source computes the event time, which the watermark needs for every
// record. Queries over a stream take that value, so to them it is an ordinary column.
func (r *reader) computeGenerated(t *Table) *Table {
	isGenerated := func(c sqlquery.Column) bool { return t.generated[c.Name] != nil }
	inputs := *t.Relation
	inputs.Columns = slices.DeleteFunc(slices.Clone(t.Columns), isGenerated)
	for i, c := range t.Columns {
		if !isGenerated(c) {
			continue
		}
		if slices.Contains(t.Key, c.Name) {
			r.errorf(c.At, "put the columns that it is computed from into the key; "+remedyReadGenerated,
				"the generated column %s cannot be computed, because it is in the primary key", c.Name)
			return t
		}
		g := r.bindGeneration(t, inputs.Columns, c)
		if g == nil {
			return t
		}
		if c.Name == t.Time {
			t.GeneratedTime = g
		}
		if c.Name != t.Time || t.Changes() {
			t.Columns[i].Generated = g
			t.ComputedColumns = append(t.ComputedColumns, t.Columns[i])
		}
	}
	source := *t
	source.Relation = &inputs
	return &source
}

// bindGeneration binds the expression of a column over the given ones. It returns nil after a mistake.
func (r *reader) bindGeneration(t *Table, inputs []sqlquery.Column, c sqlquery.Column) *sqlquery.Generation {
	from := &sqlquery.Relation{Name: t.Name, Columns: slices.Clone(inputs)}
	if c.Name == t.Time {
		for i := range from.Columns { // a delete may have nothing but its key
			from.Columns[i].NotNull = false
		}
	}
	b := r.newBinder()
	b.SearchPath = r.binder.SearchPath
	g := sqlquery.BindGenerated(b, from, c, t.generated[c.Name])
	r.noteCalled(b)
	for _, m := range b.Errors() {
		hint := remedyReadGenerated
		if m.Hint != "" {
			hint = m.Hint + "; " + hint
		}
		r.errorf(m.Offset, hint, "the generated column %s of %s cannot be computed: %s", c.Name, t.Name, m.Msg)
	}
	return g
}
