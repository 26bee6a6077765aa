package decide

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// When a migration empties a table and copies it again, the copy has no deletes for the rows that the database has
// deleted meanwhile. A sink that upserts therefore remembers the keys that it has written, in YAML and Go as well as in
// SQL. The batch that loads the table deletes those keys that the copy lacks.

// resendRecopied adds the upserting sinks downstream of an emptied table to d.Resends. It returns an error for a sink
// that cannot delete its obsolete rows, unless the user has accepted that.
func (d *Decision) resendRecopied() *batch.Error {
	c := d.Change
	if c.Plan.InSQL {
		return nil
	}
	for i, s := range c.Plan.Sinks {
		own := d.stateOfSink(s.Name)
		table := d.emptiedInput(s.Name, own)
		if table == "" || d.Given[i].Txid == 0 {
			continue
		}
		advice := "to avoid that, give the sink a new name and a new destination"
		if own != nil && c.Is.Companion(own.Schema.Name, plan.RoleIndex) != nil {
			resend := plandiff.Resend{
				QuerySink: plan.QuerySink{Name: s.Name, State: own.Schema.Name, Upserts: true, Columns: rowColumns(own)},
				Written:   d.deletableColumns(own),
			}
			d.Resends = append(d.Resends, resend)
			if resend.Written != nil {
				continue
			}
			advice = "to avoid that, delete the sink's rows from its destination, and the next run writes all rows again"
		}
		text := fmt.Sprintf("table %s is copied again, and sink %s cannot delete the rows that it has written, "+
			"so its destination would keep those that the database no longer has; %s", table, s.Name, advice)
		if !d.decisions.Accept {
			return c.Refusal(errors.New(text))
		}
		d.Warn("%s", text)
	}
	return nil
}

// stateOfSink returns the state with the rows that a sink has received, or nil if no such state is filled.
func (d *Decision) stateOfSink(sink string) *plan.StateDefinition {
	is := &d.Change.Is
	for _, name := range d.Filled {
		if is.Roles[name] == (plan.Identity{Role: plan.RoleSink, Owner: sink}) {
			return is.State(name)
		}
	}
	return nil
}

// emptiedInput names an emptied table whose rows flow into a sink, or returns "". own is the result of stateOfSink.
func (d *Decision) emptiedInput(sink string, own *plan.StateDefinition) string {
	is := &d.Change.Is
	for _, t := range is.Replicas {
		feeds := !t.LookedUp && slices.Contains(d.Change.Plan.Report.SinkStates[sink], t.State)
		if own != nil {
			feeds = slices.Contains(is.SourcesOf(own.Paths), t.Source)
		}
		if feeds && d.Empties(t.State) {
			return t.State
		}
	}
	return ""
}

// deletableColumns returns the columns of the rows that an upserting sink has written, for plandiff.Resend.Written. It
// returns nil if the sink cannot safely delete those rows after the migration.
func (d *Decision) deletableColumns(is *plan.StateDefinition) []state.Column {
	c := d.Change
	was := c.Was.State(d.OldName(is.Schema.Name))
	switch {
	case was == nil, !slices.Equal(was.Schema.Key, is.Schema.Key):
		return nil
	case c.Plan.InGo && !slices.Equal(was.Schema.Values, is.Schema.Values): // only its own type can read a stored row
		return nil
	case !plandiff.CanDecode(&c.Was, &c.Is, is.Schema.Name):
		return nil
	case plandiff.Forgets(&c.Is, is.Schema.Name): // a row that the fill lacks may only have expired
		return nil
	case d.decisions.FromInput && plandiff.HasStream(&c.Is, is): // the destination may have the only copy of some rows
		return nil
	}
	return rowColumns(was)
}

// rowColumns returns the columns of the rows in the state of a sink.
func rowColumns(s *plan.StateDefinition) []state.Column {
	return slices.DeleteFunc(slices.Clone(s.Schema.Values), func(c state.Column) bool { return c == updating.Column })
}

// resendFilled adds to d.Resends each upserting sink that is backfilled, because its destination lacks the rows. It also
// adds each that is rebuilt. Otherwise its destination would keep the old rows, and its new state could never delete them.
func (d *Decision) resendFilled() {
	for _, s := range d.Change.Plan.Sinks {
		is := d.stateOfSink(s.Name)
		if is == nil || d.Resent(s.Name) {
			continue
		}
		was := d.Change.Was.State(d.OldName(is.Schema.Name))
		isOutdated := d.Change.Was.Outdated.States[is.Schema.Name] != ""
		upserts := slices.Contains(d.Change.Is.Complete, is.Schema.Name)
		isEdited := was != nil && (len(was.Versions)+len(is.Versions) > 0 || isOutdated)
		if !upserts && !isEdited {
			continue
		}
		d.Resends = append(d.Resends, plandiff.Resend{
			QuerySink: plan.QuerySink{Name: s.Name, State: is.Schema.Name, Upserts: true, Columns: rowColumns(is)},
			Written:   d.deletableColumns(is),
		})
	}
}
