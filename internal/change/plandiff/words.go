package plandiff

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Wording describes a change to users. For a pipeline in SQL it speaks of tables, views and sinks, and leaves out the
// states that the file does not name. It goes by the definitions, because a removed view is in no plan.Outline.
type Wording struct{ Was, Is *plan.Definition }

// view is the kind of a state in SQL that is not a table's or a sink's.
const view = "view"

// rolesOf returns the roles of the definition that has a state.
func (w Wording) rolesOf(name string) plan.Roles {
	if _, declared := w.Is.Roles[name]; declared {
		return w.Is.Roles
	}
	return w.Was.Roles
}

// isSQL reports whether the new pipeline is written in SQL.
func (w Wording) isSQL() bool {
	ofSQL := func(s plan.StateDefinition) bool { return s.NeedsAllInput }
	return w.Is != nil && (len(w.Is.Queries) > 0 || w.Is.Import != nil || slices.ContainsFunc(w.Is.States, ofSQL))
}

// subject returns the kind and the name that a file in SQL has for a part. Both are empty if it has none.
func (w Wording) subject(kind, name string) (_, _ string) {
	switch roles := w.rolesOf(name); {
	case kind == Source:
		return Table, name
	case kind != State:
		return kind, name
	case roles.IsCompanion(name), roles.IsOperator(name):
		return "", ""
	case roles.Is(name, plan.RoleSink):
		return Sink, roles[name].Owner
	case IsTable(w.Is, name) || IsTable(w.Was, name):
		return Table, name
	}
	return view, name
}

// Subject returns the kind and the name by which users know a state. Both are empty for an operator or a companion in
// SQL.
func (w Wording) Subject(state string) (kind, name string) {
	if w.isSQL() {
		return w.subject(State, state)
	}
	if sink := ShortNames(w.Is, []string{state})[0]; sink != state {
		return Sink, sink
	}
	return State, state
}

// Differences rewords differences, and leaves out those that follow from others. The result is empty only if all is.
func (w Wording) Differences(all []Difference) []Difference {
	if !w.isSQL() {
		return all
	}
	var said []Difference
	add := func(d Difference) {
		i := slices.IndexFunc(said, func(o Difference) bool { return o.Subject() == d.Subject() && o.Aspect == d.Aspect })
		if i < 0 {
			said = append(said, d)
		}
	}
	for _, d := range all {
		if d, named := w.difference(d); named {
			add(d)
		}
	}
	for _, d := range all { // those of operators and companions, unless something explains them
		if len(said) > 0 && said[0].Aspect != computedDifferently {
			break
		}
		for _, name := range w.served(d) {
			kind, name := w.subject(State, name)
			add(Difference{Kind: kind, Name: name, Aspect: computedDifferently, Need: d.Need})
		}
		for _, name := range AppendingSinksAfter(w.Is, w.rolesOf(d.Name).Owner(d.Name)) {
			add(Difference{Kind: Sink, Name: name, Aspect: computedDifferently, Need: d.Need})
		}
	}
	if len(said) == 0 {
		return all
	}
	return said
}

const computedDifferently = "it is computed in another way"

// served returns the states with names from the file that depend on the state of a difference.
func (w Wording) served(d Difference) (all []string) {
	owner := w.rolesOf(d.Name).Owner(d.Name)
	for _, s := range w.Is.States {
		name := s.Schema.Name
		depends := name == owner || slices.Contains(s.Joins, owner)
		if kind, _ := w.subject(State, name); d.Kind == State && depends && kind != "" {
			all = append(all, name)
		}
	}
	return all
}

// Steps rewords the steps about the parts that the file names, and leaves out the others.
func (w Wording) Steps(all []Step) []Step {
	if !w.isSQL() {
		return all
	}
	var said []Step
	for _, s := range all {
		kind, name := w.subject(s.Kind, s.Subject)
		if followsSource := s.Kind == State && kind == Table && s.ByItself(); kind == "" || followsSource {
			continue
		}
		s.Kind, s.Subject = kind, name
		if s.Difference != nil {
			d, _ := w.difference(*s.Difference)
			s.Difference = &d
		}
		if !slices.ContainsFunc(said, s.readsLike) {
			said = append(said, s)
		}
	}
	return said
}

// readsLike reports whether two steps say the same.
func (s *Step) readsLike(o Step) bool {
	sameAspect := s.Difference == nil || o.Difference == nil || s.Difference.Aspect == o.Difference.Aspect
	return s.Action == o.Action && s.What() == o.What() && sameAspect
}

// difference rewords one difference. named is false if the file has no name for its subject.
func (w Wording) difference(d Difference) (_ Difference, named bool) {
	stored, ofState := d.Name, d.Kind == State
	if s := w.Is.State(stored); ofState && s != nil && s.IndexOf != "" && d.Aspect == "added" {
		return Difference{Kind: view, Name: s.IndexOf, Aspect: "it has a new index", Need: d.Need}, true
	}
	if d.Sink != "" {
		return d, true
	}
	d.Kind, d.Name = w.subject(d.Kind, d.Name)
	d.States = w.readers(d.States, stored)
	columns := w.changedColumns(stored)
	switch comesOrGoes := slices.Contains([]string{"added", "removed", "back again"}, d.Aspect); {
	case d.Kind == "":
		return d, false
	case comesOrGoes:
		d.Was, d.Is = "", ""
	case ofState && d.Kind != Table:
		d.Aspect = "its query has changed"
		d.Was, d.Is = "", ""
		d.Means = ""
	case ofState && columns != "":
		d.Aspect = columns
		d.Was, d.Is = "", ""
		d.Means = ""
	case ofState:
		d.Aspect = "its options"
	case d.Aspect == "decode":
		w.describeFormat(&d, columns)
	}
	return d, true
}

// readers returns the names that the file has for some states, other than the given one.
func (w Wording) readers(states []string, of string) (names []string) {
	for _, s := range states {
		if _, name := w.subject(State, s); name != "" && s != of && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// changedColumns says how the columns of a stored table have changed. It returns "" if they have not.
func (w Wording) changedColumns(table string) string {
	was, is := w.Was.State(table), w.Is.State(table)
	if was == nil || is == nil {
		return ""
	}
	a, b := &was.Schema, &is.Schema
	if !slices.EqualFunc(a.Key, b.Key, func(x, y state.Column) bool { return x.Name == y.Name }) {
		return "its primary key has changed"
	}
	text := describeColumns(columnsOf(a), columnsOf(b))
	if text == "" && !slices.Equal(a.Values, b.Values) {
		return "its columns have another order"
	}
	return text
}

// describeColumns lists the columns that are added, removed or have another type.
func describeColumns(was, is []state.Column) string {
	var all []string
	for _, c := range is {
		switch i := ColumnIndex(was, c.Name); {
		case i < 0:
			all = append(all, "column "+c.Name+" is added")
		case was[i].Type != c.Type:
			all = append(all, "column "+c.Name+" has another type")
		}
	}
	for _, c := range was {
		if ColumnIndex(is, c.Name) < 0 {
			all = append(all, "column "+c.Name+" is removed")
		}
	}
	return strings.Join(all, ", ")
}

// describeFormat rewords a difference in the setting decode, which holds a source's format and the types of its
// columns.
// columns is the result of changedColumns.
func (w Wording) describeFormat(d *Difference, columns string) {
	wasFormat, was := decoderOf(d.Was, storedColumns(w.Was, d.Name))
	isFormat, is := decoderOf(d.Is, storedColumns(w.Is, d.Name))
	if columns == "" {
		columns = describeColumns(was, is)
	}
	if wasFormat == isFormat && columns != "" {
		d.Aspect = columns
		d.Was, d.Is = "", ""
	} else if wasFormat != isFormat {
		d.Aspect = "its format"
		d.Was, d.Is = wasFormat, isFormat
	}
}

// storedColumns returns the columns of a table, or nil if its rows are not stored.
func storedColumns(d *plan.Definition, table string) []state.Column {
	if s := d.State(table); s != nil {
		return columnsOf(&s.Schema)
	}
	return nil
}
