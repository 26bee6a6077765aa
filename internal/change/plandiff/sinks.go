package plandiff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// The destination of a sink in SQL is meant to hold the rows of its query. If a state holds those rows, a migration
// fills it and the next batch writes the difference. Where that is not possible, the user must accept what remains.

// Resend is a sink that the batch after the migration brings in line with its query.
type Resend struct {
	plan.QuerySink
	// Written has the columns of the rows that its state holds before the migration. It is nil if there are none to delete.
	Written []state.Column
	// FormerKey and Key are those of that state before and after the migration. They are nil unless the key gets further
	// columns, a wider type or another order.
	FormerKey, Key []state.Column
	// Respelled says that the key of a record may keep its value and get another text, because JSON has a decimal in
	// quotes. FormerKey and Key are then set too.
	Respelled bool
	// KeepsClosed says that the rows of closed windows are not deleted, because the fill may lack those that have expired.
	KeepsClosed bool
}

// Forgets reports whether the state of a view or a sink drops the rows of closed windows after their retention.
func Forgets(d *plan.Definition, name string) bool {
	copied := d.Companion(name, plan.RoleInputs)
	if s := sinkWith(d, name); s != nil && !s.Upserts { // its only state is that copy
		copied = d.State(name)
	}
	return copied != nil && copied.Settings != nil // only an updating.Expiry gives a copy settings
}

// mayLackRows reports whether the destination of a sink can have windows that its old or its new state lacks.
func (r *resolver) mayLackRows(was, is *plan.QuerySink) bool {
	return is.State != "" && (Forgets(&r.is, is.State) || was.State != "" && Forgets(&r.was, was.State))
}

// sinkWith returns the sink whose rows a state holds, or nil.
func sinkWith(d *plan.Definition, name string) *plan.QuerySink {
	return lists.Find(d.Sinks, func(s plan.QuerySink) bool { return s.State == name })
}

// ShortNames replaces the names of the states of sinks by those of the sinks, which decisions may use instead.
func ShortNames(d *plan.Definition, states []string) []string {
	names := slices.Clone(states)
	for i, name := range names {
		if s := sinkWith(d, name); s != nil {
			names[i] = s.Name
		} else if id := d.Roles[name]; id.Role == plan.RoleSink && WithSinkStates(d, []string{id.Owner})[0] == name {
			names[i] = id.Owner
		}
	}
	return names
}

// followSinks undoes ShortNames in the decisions. It also takes a name with the schema public.
func (r *resolver) followSinks() {
	for _, names := range []*[]string{&r.d.Rebuild, &r.d.Backfill} {
		*names = slices.DeleteFunc(slices.Clone(*names), func(name string) bool { // such a sink has no rows to fill
			if r.isNewKeyedSink(name) && r.is.State(name) == nil {
				return slices.Contains(r.d.StartEmpty, name)
			}
			return r.was.Sink(name) != nil && r.is.Sink(name) != nil && r.is.Sink(name).State == "" && r.rezoned(name)
		})
		for i, name := range *names {
			if short := relname.Canonical(name); r.is.State(name) == nil && (r.is.State(short) != nil || r.is.Sink(short) != nil) {
				name = short
			}
			if s := r.is.Sink(name); s != nil && s.State != "" {
				name = s.State
			}
			(*names)[i] = name
		}
	}
}

// compareSinks adds the differences that no batch can correct in a destination, and rewords those of the sinks' states.
func (r *resolver) compareSinks() {
	for _, s := range r.is.Sinks {
		was, d := r.was.Sink(s.Name), Difference{Kind: Sink, Name: s.Name, Need: Accept}
		changed, moved := was != nil && was.Query != s.Query, was != nil && was.Destination != s.Destination
		rezoned := was != nil && r.rezoned(s.Name)
		isOutdated := r.was.Outdated.Queries[s.Name] != ""
		if moved && s.State != "" || rezoned && s.Upserts {
			r.out.Differences = append(r.out.Differences, Difference{Kind: State, Name: s.State, Need: Rebuild, States: []string{s.State}})
		}
		r.reword(&s)
		underWay := slices.ContainsFunc(s.Sources, func(name string) bool { return part(r.was.Sources, name) != nil })
		switch _, deletable := r.written(&s); {
		case was == nil && s.State == "" && underWay:
			d.Aspect, d.Means = "it is new, and appends its rows", "it will lack those of the input that has been read so far"
		case moved && s.State == "":
			d.Aspect, d.Means = "it has another destination, and appends its rows", "that will lack those of the input that has been read so far"
		case moved && slices.Contains(r.was.SinkHistories[s.Name].Left, s.Destination):
			d.Aspect = "it returns to a destination that it has written to before"
			d.Means = "the rows that have been deleted since then will stay there, unless you empty it first"
		case moved && r.mayLackRows(was, &s):
			d.Aspect = "it has another destination, and its old one has windows that the pipeline may have forgotten"
			d.Means = "the new one will get only the windows that the pipeline still has"
		case moved:
			continue
		case was != nil && was.Upserts && s.Upserts && r.was.SinkForms[s.Name].HasLocalKey != r.is.SinkForms[s.Name].HasLocalKey:
			d.Aspect = "the times in its keys gain or lose their Z, so the rows that it has written cannot be replaced or deleted"
			d.Means = "they will stay; to avoid that, give the sink a new name and a new destination"
		case changed && s.State == "":
			d.IsOfUpgrade = isOutdated
			d.Aspect = "its query has changed, and it appends its rows"
			d.Means = "those that it has written will stay, and the new query will apply only to later input"
			if was.Upserts {
				d.Means += ". So a partial result stays unless a later row has its key, as when its session merges with an earlier one"
			}
		case changed && r.mayLackRows(was, &s):
			d.IsOfUpgrade = isOutdated
			d.Aspect = "its query has changed, and its destination has windows that the pipeline may have forgotten"
			d.Means = "the next batch will write the windows that the pipeline still has, and other closed ones will stay as they are"
		case changed && was.State == "", !deletable:
			d.Aspect = "the rows that it has written cannot be deleted, because they were appended, or had another key or other columns"
			d.Means = "they will stay, and the next batch will write all rows; to avoid that, give the sink a new name and a new destination"
		case rezoned && !s.Upserts:
			d.IsOfUpgrade = slices.Contains(r.was.Outdated.Sinks, s.Name)
			d.Aspect = "it converts its times in another zone, and appends its rows"
			d.Means = "those that it has written will keep their times"
		case r.rerouted(s.Name):
			d.Aspect = "a function that chooses its topics has a new version, and it appends its rows"
			d.Means = "those that it has written will stay in their topics"
		default:
			continue
		}
		r.out.Differences = append(r.out.Differences, d)
	}
}

// checkLostKeys refuses a sink that has upserted into a table, and would insert into it. The table's key would reject
// the new rows, or the results that replace partial ones.
func (r *resolver) checkLostKeys() error {
	for _, s := range r.is.Sinks {
		was, key := r.was.Sink(s.Name), r.was.SinkForms[s.Name].Key
		if was == nil || !was.Upserts || was.Destination != s.Destination || key == nil || r.is.SinkForms[s.Name].Key != nil {
			continue
		}
		return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("sink %s has replaced the rows of its table by their key, and would insert rows without one", s.Name),
			phrase.Of("give it the option key = '%s', or another table", strings.Join(key, ", ")))
	}
	return nil
}

// followSharedTables also fills each unchanged sink that writes to the same table as a filled sink. The filled sink may
// delete a row that the unchanged sink still has. That row survives only if the unchanged sink rewrites it in the same
// batch.
func (r *resolver) followSharedTables() {
	invalidated := r.invalidated() // these need a decision of their own
	for _, s := range r.is.Sinks {
		table := r.is.SinkTables[s.Name]
		if table == "" || !s.Upserts || r.was.State(s.State) == nil || slices.Contains(invalidated, s.State) {
			continue
		}
		isResent := func(o plan.QuerySink) bool { return r.is.SinkTables[o.Name] == table && o.Upserts && r.remade(o.State) }
		if slices.ContainsFunc(r.is.Sinks, isResent) {
			r.d.Fill = append(slices.Clip(r.d.Fill), s.State)
		}
	}
}

// rerouted reports whether a function that chooses the topics of an appending sink has a new version. A sink that
// upserts stores each row's topic, so there a new version changes its state instead.
func (r *resolver) rerouted(sink string) bool {
	flow := plan.SinkFlow(sink)
	was, known := r.was.RecordVersions[flow]
	return known && was.Topic != r.is.RecordVersions[flow].Topic
}

// rezoned reports whether a sink converts its times in another zone than before.
func (r *resolver) rezoned(sink string) bool {
	return r.was.SinkForms[sink].Zone != r.is.SinkForms[sink].Zone
}

// reword replaces the differences for which the state of a sink must be filled by one that speaks of the sink.
func (r *resolver) reword(s *plan.QuerySink) {
	needsFill := func(d Difference) bool { return d.Kind == State && d.Name == s.State && d.Need == Rebuild }
	i := slices.IndexFunc(r.out.Differences, needsFill)
	if i < 0 {
		return
	}
	d := r.out.Differences[i]
	d.Sink = s.Name
	d.Was, d.Is = "", ""
	d.Means = "its destination must get the rows of its query"
	if r.was.Sink(s.Name) != nil && d.Aspect != "added" {
		d.Aspect = "its query, its key or its destination has changed"
	}
	if was := r.was.Sink(s.Name); was != nil && was.Query == s.Query && r.rezoned(s.Name) {
		d.Aspect = "it converts its times in another zone"
	}
	r.out.Differences = slices.Insert(slices.DeleteFunc(r.out.Differences, needsFill), i, d)
}

// written returns Resend.Written. deletable is false if the state holds rows that the sink could no longer delete.
func (r *resolver) written(s *plan.QuerySink) (columns []state.Column, deletable bool) {
	at := slices.IndexFunc(r.stored, func(o state.Schema) bool { return r.newName(o.Name) == s.State && !slices.Contains(r.d.Drop, o.Name) })
	if at < 0 {
		return nil, true
	}
	stored := &r.stored[at]
	is := &r.is.State(s.State).Schema
	was := r.was.Sink(s.Name)
	sameType := func(a, b state.Column) bool { return a.Type == b.Type }
	switch {
	case was == nil && r.is.Import != nil && s.Upserts && differsOnlyInValues(stored, is, s.Columns):
		// It was left out while its view changed.
		return stored.Values[:len(stored.Values)-len(is.Values)+len(s.Columns)], true
	case was == nil: // it is back again, or renamed
		columns, deletable = s.Columns, sameSchema(stored, is)
	case was.Destination != s.Destination:
		return nil, true
	case was.State == "" || was.Upserts != s.Upserts:
	case Forgets(&r.is, s.State) && !Forgets(&r.was, was.State): // nothing says which of its rows are of closed windows
	case !s.Upserts && Forgets(&r.was, was.State) && !Forgets(&r.is, s.State):
	case s.Upserts: // a delete needs only the key
		columns, deletable = was.Columns, slices.EqualFunc(stored.Key, is.Key, sameOrWider) || was.Query == s.Query && coversKey(stored.Key, is.Key)
	case slices.EqualFunc(was.Columns, s.Columns, sameOrWider):
		return was.Columns, true
	default:
		columns = s.Columns
		deletable = was.Query == s.Query && slices.EqualFunc(was.Columns, s.Columns, sameType)
	}
	if !deletable {
		return nil, false
	}
	return columns, true
}

// differsOnlyInValues reports whether two states of an upsert have the same key and layout. row has the columns of the
// rows in the second.
func differsOnlyInValues(was, is *state.Schema, row []state.Column) bool {
	if len(is.Values) < len(row) || !slices.Equal(is.Values[:len(row)], row) {
		return false
	}
	trailer := is.Values[len(row):]
	width := len(was.Values) - len(trailer)
	return width > 0 && slices.Equal(was.Values[width:], trailer) && was.Kind == is.Kind && slices.Equal(was.Key, is.Key)
}

// coversKey reports whether a key can hold all values of another. It has more columns, or is that of a record and has become
// an object.
func coversKey(was, is []state.Column) bool {
	return !slices.ContainsFunc(was, func(c state.Column) bool { return !slices.ContainsFunc(is, Holding(c)) })
}

// Holding returns the test for a column that has the name of c, and can hold its values.
func Holding(c state.Column) func(state.Column) bool {
	return func(o state.Column) bool { return sameOrWider(c, o) || o.Name == c.Name && o.Type == "any" }
}

// sameOrWider reports whether a column is unchanged, or has only changed from integers to decimals.
func sameOrWider(was, is state.Column) bool {
	return was == is || was.Name == is.Name && was.Type == "int" && is.Type == "decimal"
}

// changesNumbers reports whether a column changes from integers to decimals, or back.
func changesNumbers(was, is []state.Column) bool {
	return slices.ContainsFunc(was, func(c state.Column) bool {
		i := ColumnIndex(is, c.Name)
		return i >= 0 && c != is[i] && (sameOrWider(c, is[i]) || sameOrWider(is[i], c))
	})
}

func (r *resolver) resend() {
	for _, s := range r.is.Sinks {
		if !slices.Contains(r.out.Filled, s.State) {
			continue
		}
		resend := Resend{QuerySink: s, KeepsClosed: Forgets(&r.is, s.State) || Forgets(&r.was, s.State)}
		mayLackInput := r.d.FromInput || slices.Contains(r.d.StartEmpty, s.Name) || r.covers(r.d.StartEmpty, s.State)
		if !resend.KeepsClosed || !s.Upserts || !mayLackInput { // otherwise even an open window may have its only copy there
			resend.Written, _ = r.written(&s)
		}
		if was := r.was.State(s.State); s.Upserts && resend.Written != nil && was != nil {
			former, key := was.Schema.Key, r.is.State(s.State).Schema.Key
			isTable := len(r.is.SinkForms[s.Name].Key) > 0
			resend.Respelled = !isTable && changesNumbers(resend.Written, s.Columns)
			sameName := func(a, b state.Column) bool { return a.Name == b.Name }
			if resend.Respelled || changesNumbers(former, key) || !slices.EqualFunc(former, key, sameName) {
				resend.FormerKey, resend.Key = former, key
			}
		}
		r.out.Resends = append(r.out.Resends, resend)
	}
}
