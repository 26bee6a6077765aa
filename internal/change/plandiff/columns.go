package plandiff

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// renameColumns lets each view of a stream keep its rows if only the names of its columns differ. A view of tables is
// filled again instead, which loses nothing.
func (r *resolver) renameColumns() {
	if !r.d.Recopy && !r.d.Any() {
		return
	}
	ofStreams := r.is.StreamQueries()
	for _, q := range r.is.Queries {
		was, is := r.was.State(q.Name), r.is.State(q.Name)
		stored := r.was.Query(r.out.OldName(q.Name))
		if !ofStreams[q.Name] || was == nil || is == nil || stored == nil || r.remade(q.Name) {
			continue
		}
		isRenamed := !isIdentical(&was.Schema, &is.Schema) && r.keepsSchemas(q.Name)
		if isRenamed && bytes.Equal(stored.Plan, q.Plan) {
			r.adoptNames(q.Name)
			r.step(Step{Action: ActionAlter, Kind: State, Subject: q.Name, Name: q.Name, Means: "its rows are kept"})
		}
	}
}

// keepsSchemas reports whether a state and its companions have the schemas that they had. The columns of a view may have
// other names.
func (r *resolver) keepsSchemas(name string) bool {
	var renamed []shape.Rename
	if sinkWith(&r.is, name) == nil {
		renamed = renamedColumns(columnsOf(&r.was.State(name).Schema), columnsOf(&r.is.State(name).Schema))
	}
	sameColumn := func(was, is state.Column) bool {
		if slices.Contains(renamed, shape.Rename{Old: was.Name, New: is.Name}) {
			was.Name = is.Name
		}
		return was == is
	}
	return !slices.ContainsFunc(withCompanions, func(role plan.Role) bool {
		was, is := r.was.State(role.Of(name)), r.is.State(role.Of(name))
		if was == nil || is == nil {
			return was != is
		}
		a, b := &was.Schema, &is.Schema
		return a.Kind != b.Kind || !slices.EqualFunc(a.Key, b.Key, sameColumn) || !slices.EqualFunc(a.Values, b.Values, sameColumn)
	})
}

// adoptNames gives a view of the previous definition the new names of its columns.
func (r *resolver) adoptNames(view string) {
	if isIdentical(&r.was.State(view).Schema, &r.is.State(view).Schema) {
		return
	}
	for _, role := range withCompanions {
		if name := role.Of(view); r.is.State(name) != nil && r.roles.Owner(name) == view {
			r.adoptLayout(name, view)
		}
	}
	r.fillIndexes(view)
}

// columnsOf returns all columns of a table.
func columnsOf(table *state.Schema) []state.Column { return slices.Concat(table.Key, table.Values) }

func columnNames(columns []state.Column) []string {
	return lists.Map(columns, func(c state.Column) string { return c.Name })
}

// tableStep decodes a step that leads to a table.
func tableStep(step string, table *state.Schema) plantext.Table {
	return plantext.ParseTable(step, columnNames(table.Key), columnNames(columnsOf(table)))
}

// decoderOf returns the format and the typed columns of the setting decode. It leaves out the format's list of dates,
// because each of them has a setting for its type too.
func decoderOf(decode string, known []state.Column) (format string, columns []state.Column) {
	names := columnNames(known)
	d := plantext.ParseDecoder(decode, names).WithoutDates(names)
	for _, c := range d.Columns {
		columns = append(columns, state.Column{Name: c.Name, Type: c.Type})
	}
	return d.Format, columns
}

// editsOnlyStreamColumns reports whether a setting of a stream in SQL differs only in which columns it has, and in
// integers that become numerics. The queries that read such a column differ too, and no other stored row
// depends on it.
func (c *comparison) editsOnlyStreamColumns(source string, was, is plan.Setting) bool {
	isStream := len(c.was.Queries) > 0 && len(c.is.Queries) > 0 && !IsTable(&c.was, source) && !IsTable(&c.is, source)
	if !isStream || is.Name != decodeSetting {
		return false
	}
	wasFormat, before := decoderOf(was.Value, nil)
	isFormat, after := decoderOf(is.Value, nil)
	return wasFormat == isFormat && !slices.ContainsFunc(after, func(now state.Column) bool {
		i := ColumnIndex(before, now.Name)
		return i >= 0 && before[i] != now && !becomesDecimal(before[i], now)
	})
}
