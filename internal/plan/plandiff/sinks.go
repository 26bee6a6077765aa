package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// The destination of a sink in SQL is meant to hold the rows of its query. If a state holds those rows, a migration
// refills it and the next batch writes the difference. Where that is not possible, the user must accept what remains.

// Resend is a sink that the batch after the migration brings in line with its query.
type Resend struct {
	plan.QuerySink
	// Written has the columns of the rows that its state holds before the migration. It is nil if there are none to delete.
	Written []state.Column
}

// sinkWith returns the sink whose rows a state holds, or nil.
func sinkWith(d *plan.Definition, name string) *plan.QuerySink {
	if i := slices.IndexFunc(d.Sinks, func(s plan.QuerySink) bool { return s.State == name }); i >= 0 {
		return &d.Sinks[i]
	}
	return nil
}

// ShortNames replaces the names of the states of sinks by those of the sinks, which decisions may use instead.
func ShortNames(d *plan.Definition, states []string) []string {
	names := slices.Clone(states)
	for i, name := range names {
		if s := sinkWith(d, name); s != nil {
			names[i] = s.Name
		}
	}
	return names
}

// followSinks undoes ShortNames in the decisions. It also takes a name with the schema public.
func (r *resolver) followSinks() {
	for _, names := range []*[]string{&r.d.Rebuild, &r.d.Backfill} {
		*names = slices.Clone(*names)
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
		if moved && s.State != "" {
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
		case moved:
			continue
		case changed && s.State == "":
			d.Aspect = "its query has changed, and it appends its rows"
			d.Means = "those that it has written will stay, and the new query will apply only to later input"
		case changed && was.State == "", !deletable:
			d.Aspect = "the rows that it has written cannot be deleted, because they were appended, or had another key or other columns"
			d.Means = "they will stay, and the next batch will write all rows; to avoid that, give the sink a new name and a new destination"
		default:
			continue
		}
		r.out.Differences = append(r.out.Differences, d)
	}
}

// reword replaces the differences for which the state of a sink must be refilled by one that speaks of the sink.
func (r *resolver) reword(s *plan.QuerySink) {
	needsRefill := func(d Difference) bool { return d.Kind == State && d.Name == s.State && d.Need == Rebuild }
	i := slices.IndexFunc(r.out.Differences, needsRefill)
	if i < 0 {
		return
	}
	d := r.out.Differences[i]
	d.Sink, d.Was, d.Is, d.Means = s.Name, "", "", "its destination must get the rows of its query"
	if r.was.Sink(s.Name) != nil && d.Aspect != "added" {
		d.Aspect = "its query, its key or its destination has changed"
	}
	r.out.Differences = slices.Insert(slices.DeleteFunc(r.out.Differences, needsRefill), i, d)
}

// written returns Resend.Written. deletable is false if the state holds rows that the sink could no longer delete.
func (r *resolver) written(s *plan.QuerySink) (columns []state.Column, deletable bool) {
	at := slices.IndexFunc(r.stored, func(o state.Schema) bool { return r.newName(o.Name) == s.State && !slices.Contains(r.d.Drop, o.Name) })
	if at < 0 {
		return nil, true
	}
	stored, is, was := &r.stored[at], &r.is.State(s.State).Schema, r.was.Sink(s.Name)
	sameType := func(a, b state.Column) bool { return a.Type == b.Type }
	switch {
	case was == nil: // it is back again, or renamed
		columns, deletable = s.Columns, sameSchema(stored, is)
	case was.Destination != s.Destination:
		return nil, true
	case was.State == "" || was.Upserts != s.Upserts:
	case s.Upserts: // a delete needs only the key
		columns, deletable = was.Columns, slices.Equal(stored.Key, is.Key)
	default:
		columns = s.Columns
		deletable = slices.Equal(was.Columns, s.Columns) || was.Query == s.Query && slices.EqualFunc(was.Columns, s.Columns, sameType)
	}
	if !deletable {
		return nil, false
	}
	return columns, true
}

func (r *resolver) resend() {
	for _, s := range r.is.Sinks {
		if slices.Contains(r.out.Refill, s.State) {
			written, _ := r.written(&s)
			r.out.Resends = append(r.out.Resends, Resend{s, written})
		}
	}
}
