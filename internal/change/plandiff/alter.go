package plandiff

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A table in SQL can gain, lose, reorder and widen columns outside its key without its input, because its rows can be
// rewritten. It can also get a longer or shorter history. The resolver then compares the pipeline with one that has always
// had the new table. The views that read a column which is new or has another type differ from that, and the others do not.

// Alteration is a table whose stored rows get other columns. A new column is null.
type Alteration struct {
	Was, Is state.Schema // both have the table's new name
	// Emptied says that the table loses its rows instead, until it is copied from its database again.
	Emptied bool
}

// OnlyDrops reports whether a table with a key loses some columns, and keeps the values of all others.
func (a *Alteration) OnlyDrops() bool {
	isNew := func(c state.Column) bool { return !slices.Contains(a.Was.Values, c) }
	return len(a.Is.Values) < len(a.Was.Values) && !slices.ContainsFunc(a.Is.Values, isNew) && !isKeyedByRow(&a.Is)
}

// keepsValues reports whether the columns are only reordered, or widened from integers to numerics.
func (a *Alteration) keepsValues() bool {
	return len(a.Was.Values) == len(a.Is.Values) && !slices.ContainsFunc(a.Is.Values, func(c state.Column) bool {
		i := ColumnIndex(a.Was.Values, c.Name)
		return i < 0 || a.Was.Values[i] != c && !becomesDecimal(a.Was.Values[i], c)
	})
}

// IsTable reports whether a state holds the rows of a table in SQL, or is a companion of such a state.
func IsTable(d *plan.Definition, name string) bool {
	owner := d.Roles.Owner(name)
	s := d.State(owner)
	return s != nil && s.NeedsAllInput && part(d.Sources, owner) != nil
}

// alterTables settles the changes of the tables' columns and histories, as far as the decisions allow.
func (r *resolver) alterTables() {
	for _, source := range r.is.Sources {
		name := source.Name
		if !IsTable(&r.is, name) || !IsTable(&r.was, name) || r.remade(name) {
			continue
		}
		a := Alteration{Was: r.was.State(name).Schema, Is: r.is.State(name).Schema}
		changes, possible := a.changes(&source)
		resent := r.d.Recopy && slices.ContainsFunc(r.is.Replicas, func(t plan.Replica) bool { return t.State == name })
		migrates := r.d.Recopy || r.d.Any()
		hasOtherColumns := len(changes) > 0
		hasOtherHistory := historyOf(r.was.State(name)) != historyOf(r.is.State(name))
		isHarmless := migrates && a.keepsValues() && !hasOtherHistory
		if hasOtherHistory {
			changes = append(changes, "the new history applies from now on, and expired versions do not return")
		}
		if historyOf(r.is.State(name)) != "" { // a copy would lack the earlier versions
			resent = false
		}
		allowed := resent || (r.d.Accept || isHarmless) && !isKeyedByRow(&a.Is)
		if len(changes) == 0 || !possible || !allowed || !r.keepsOptions(name) {
			continue
		}
		means := strings.Join(changes, "; ")
		if resent && !a.OnlyDrops() {
			means = meansRecopied
		}
		r.adoptColumns(&a, &source)
		if hasOtherColumns {
			r.out.Alterations = append(r.out.Alterations, a)
		}
		r.step(Step{Action: ActionAlter, Kind: Table, Subject: name, Name: name, Means: means})
	}
}

// alterHistories lets the tables in YAML that have a history keep their rows and versions with other fields.
func (r *resolver) alterHistories() {
	for _, is := range r.is.States {
		name := is.Schema.Name
		hasHistory := r.was.Companion(name, plan.RoleHistory) != nil && r.is.Companion(name, plan.RoleHistory) != nil
		isInYAML := !is.NeedsAllInput && r.is.Types.States[name] == nil
		if !r.d.Accept || !hasHistory || !isInYAML || r.remade(name) {
			continue
		}
		a := Alteration{Was: r.was.State(name).Schema, Is: is.Schema}
		changes, possible := a.changes(new(plan.Part))
		if len(changes) == 0 || !possible {
			continue
		}
		r.was.State(name).Schema = is.Schema
		r.was.Companion(name, plan.RoleHistory).Schema = r.is.Companion(name, plan.RoleHistory).Schema
		r.out.Alterations = append(r.out.Alterations, a)
		r.step(Step{Action: ActionAlter, Kind: State, Subject: name, Name: name, Means: strings.Join(changes, "; ")})
	}
}

// isKeyedByRow reports whether a table has no primary key. Its rows are then stored under a digest of all their columns.
func isKeyedByRow(table *state.Schema) bool {
	return slices.Equal(table.Key, []state.Column{{Name: "_row", Type: "bytes"}, {Name: "_copy", Type: "int"}})
}

// changes describes what happens to the columns. possible is false if the stored rows cannot be given the new ones.
func (a *Alteration) changes(source *plan.Part) (all []string, possible bool) {
	if !slices.Equal(a.Was.Key, a.Is.Key) {
		return nil, false
	}
	for _, c := range a.Is.Values {
		switch i := ColumnIndex(a.Was.Values, c.Name); {
		case i < 0:
			all = append(all, "the stored rows have null in the new column "+c.Name)
		case a.Was.Values[i] == c:
		case widens(a.Was.Values[i], c, source):
			all = append(all, "the values of column "+c.Name+" are converted")
		default:
			return nil, false
		}
	}
	for _, c := range a.Was.Values {
		if ColumnIndex(a.Is.Values, c.Name) < 0 {
			all = append(all, "the values of column "+c.Name+" are deleted")
		}
	}
	if all == nil && !slices.Equal(a.Was.Values, a.Is.Values) {
		all = []string{"its columns have another order"}
	}
	return all, true
}

// ColumnIndex returns the index of the column with a name, or -1.
func ColumnIndex(columns []state.Column, name string) int {
	return slices.IndexFunc(columns, func(c state.Column) bool { return c.Name == name })
}

// widens reports whether an integer column becomes a numeric or a double precision. Other wider types are stored as the
// narrower ones are.
func widens(was, is state.Column, source *plan.Part) bool {
	return was.Type == "int" && (is.Type == "decimal" || is.Type == "float" && source.Setting(plantext.TypeSetting(is.Name)) != "real")
}

// historyOf returns the duration of a table's history, or "".
func historyOf(table *plan.StateDefinition) string {
	if len(table.Paths) == 0 {
		return ""
	}
	steps := table.Paths[0].Steps
	_, history := tableStep(steps[len(steps)-1], &table.Schema).CutHistory()
	return history
}

// keepsOptions reports whether a table has the same steps and the same companions as before, apart from its columns and
// the duration of its history.
func (r *resolver) keepsOptions(table string) bool {
	for _, role := range plan.CompanionRoles {
		was, is := r.was.Companion(table, role), r.is.Companion(table, role)
		if (was == nil) != (is == nil) {
			return false
		}
	}
	was, is := r.was.State(table), r.is.State(table)
	sameStep := func(a, b string) bool {
		before, after := tableStep(a, &was.Schema), tableStep(b, &is.Schema)
		wasOptions, _ := before.CutHistory()
		isOptions, _ := after.CutHistory()
		return before.Keeps == after.Keeps && wasOptions == isOptions
	}
	return slices.EqualFunc(was.Paths, is.Paths, func(a, b plan.Path) bool {
		return a.Source == b.Source && slices.EqualFunc(a.Steps, b.Steps, sameStep)
	})
}

// adoptColumns gives the previous definition the new columns of a table. It can modify the lists of r.was in place,
// because resolver.renames has copied them.
func (r *resolver) adoptColumns(a *Alteration, source *plan.Part) {
	for i := range r.was.States {
		name := r.was.States[i].Schema.Name
		if is := r.is.State(name); is != nil && r.roles.Owner(name) == source.Name {
			r.was.States[i] = *is
		}
	}
	was := part(r.was.Sources, source.Name)
	was.Settings = slices.Clone(was.Settings)
	for i := range was.Settings {
		s := &was.Settings[i]
		now := source.Setting(s.Name)
		column, isType := plantext.ParseTypeSetting(s.Name)
		if isType && a.alters(column) || s.Name == "decode" && a.explains(s.Value, now) {
			s.Value = now
		}
	}
}

// alters reports whether a column is added, dropped or converted.
func (a *Alteration) alters(column string) bool {
	was, is := ColumnIndex(a.Was.Values, column), ColumnIndex(a.Is.Values, column)
	if was < 0 || is < 0 {
		return was != is
	}
	return a.Was.Values[was] != a.Is.Values[is]
}

// explains reports whether two values of the setting decode differ only in the types of the altered columns.
func (a *Alteration) explains(was, is string) bool {
	wasFormat, wasTypes := decoderOf(was, columnsOf(&a.Was))
	isFormat, isTypes := decoderOf(is, columnsOf(&a.Is))
	altered := func(c state.Column) bool { return a.alters(c.Name) }
	return wasFormat == isFormat && slices.Equal(slices.DeleteFunc(wasTypes, altered), slices.DeleteFunc(isTypes, altered))
}
