package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// The actions of steps.
const (
	ActionAccept       = "accept"
	ActionRename       = "rename"
	ActionRenameSource = "rename source"
	ActionDrop         = "drop"
	ActionDropField    = "drop field"
	ActionDropMap      = "drop map"
	ActionRenameMap    = "rename map"
	ActionRebuild      = "rebuild"
	ActionBackfill     = "backfill"
	ActionReindex      = "reindex"
	ActionReshape      = "reshape"
	ActionAlter        = "alter" // see Alteration
	ActionCopy         = "copy"  // see plan.Copy
	ActionCheck        = "check" // a failure state is empty
	ActionBegin        = "begin" // automatic: a new state, source or table begins
	ActionKeep         = "keep"  // automatic: the data of a removed part stays in the store
	ActionApply        = "apply" // automatic: a changed setting applies from now on
)

// Step is one action of a migration, or one that a starting pipeline takes automatically.
type Step struct {
	Action string
	// Kind and Subject are the kind and the name of the step's subject, as messages show them.
	Kind, Subject string
	Old           string // the previous name, if the step is a rename
	// Difference is the difference that the step settles, if there is one.
	Difference *Difference
	Name       string // of the state or source, as it is afterwards
	Means      string
}

// ByItself reports whether a start takes the step automatically, without a decision of the user.
func (s *Step) ByItself() bool {
	return s.Action == ActionBegin || s.Action == ActionKeep || s.Action == ActionApply
}

// What names the step's subject with its kind, as in "state totals".
func (s *Step) What() string { return s.Kind + " " + s.Subject }

// Resolution is the result of applying a user's decisions to the differences between two definitions.
type Resolution struct {
	Differences []Difference // with the renames applied
	Open        []Difference // those of them that no decision settles
	Steps       []Step
	// Schemas are those of kept states whose descriptions change, though not their bytes.
	Schemas []state.Schema
	// Filled lists the states to be made from the recorded batches: rebuilt and backfilled ones, by name.
	Filled []string
	// Reindex lists the states of the indexes to be filled from their views. They are not in Filled.
	Reindex []string
	// Retimed lists the sources that continue with the event times that the fill computes.
	Retimed []string
	// Resends lists the sinks whose states are filled.
	Resends []Resend
	// Duplicates has the stored state whose rows each new one begins with, if that one stays in use too.
	Duplicates map[string]string
	// Alterations lists the tables that get other columns without their recorded input.
	Alterations []Alteration

	// Rewrites lists the aggregates and views that keep their rows with other columns.
	Rewrites []Rewrite
	// Rejoined lists the aggregates in SQL that keep their rows although the joins before them change. Begun has the states
	// of their new joins, which begin empty, and Ended those of the joins that they no longer have.
	Rejoined, Begun, Ended []string
	// Returned names the states that return to the pipeline with stored rows, and may have missed input since they left.
	Returned []string
	// Timers lists the kept states whose timers are set again.
	Timers []MovedTimers
	// Shortened names the kept states that get a shorter allowed lateness. Unsent has those whose tumbling or sliding
	// windows lose it altogether. Their readers may lack the rows of the windows that have yet to end.
	Shortened, Unsent []string
	// SharedAccumulators names the kept operators for which plan.Continuation.SharesAccumulators is set.
	SharedAccumulators []string

	// Reshaped has the Go types whose stored values are rewritten, by state and then by plan.StoredType.Name.
	Reshaped map[string]map[string]plan.Reshaping
	// MapEdits has the dropped and renamed maps, by the new name of their table. Unless it is filled, it is in Reshaped.
	MapEdits map[string]plan.MapEdits
	// Types are the Go types that the store has afterwards.
	Types plan.GoTypes
	// Roles has the identities of the stored states and of the new pipeline's.
	Roles plan.Roles

	kept   map[string]bool
	unread []string
}

// Keeps reports whether a state keeps its rows.
func (r *Resolution) Keeps(name string) bool { return r.kept[name] }

// NewName returns the name that a stored state has after the migration.
func (r *Resolution) NewName(name string) string {
	for _, s := range r.Steps {
		if s.Action == ActionRename && s.Old == name {
			return s.Name
		}
	}
	return name
}

// RenamedRoles returns the identities of the renamed states, by their new names.
func (r *Resolution) RenamedRoles() plan.Roles {
	all := plan.Roles{}
	for _, s := range r.Steps {
		if s.Action == ActionRename {
			all[s.Name] = r.Roles[s.Name]
		}
	}
	return all
}

// Unread reports whether a state is new, and only new sources feed it. It is complete without any row.
func (r *Resolution) Unread(name string) bool { return slices.Contains(r.unread, name) }

// OldName returns the name under which the store has the rows of a state before the migration. It is empty if the state of
// that name is dropped or renamed.
func (r *Resolution) OldName(name string) string {
	if old := r.Duplicates[name]; old != "" {
		return old
	}
	old := name
	for _, s := range r.Steps {
		switch {
		case s.Action == ActionRename && s.Name == name:
			return s.Old
		case s.Action == ActionRename && s.Old == name, s.Action == ActionDrop && s.Name == name:
			old = ""
		}
	}
	return old
}

// Stays reports whether the rows that are stored under a name remain there.
func (r *Resolution) Stays(name string) bool { return r.OldName(name) == name }

// Fills reports whether a state is among Filled.
func (r *Resolution) Fills(name string) bool { return slices.Contains(r.Filled, name) }

// Renames returns the new name of each renamed state, by its old one.
func (r *Resolution) Renames() map[string]string { return r.renamesBy(ActionRename) }

// SourceRenames returns the new name of each renamed source, by its old one.
func (r *Resolution) SourceRenames() map[string]string { return r.renamesBy(ActionRenameSource) }

func (r *Resolution) renamesBy(action string) map[string]string {
	names := map[string]string{}
	for _, s := range r.Steps {
		if s.Action == action {
			names[s.Old] = s.Name
		}
	}
	return names
}

// OldSource returns the name that a source has before the migration.
func (r *Resolution) OldSource(name string) string {
	for _, s := range r.Steps {
		if s.Action == ActionRenameSource && s.Name == name {
			return s.Old
		}
	}
	return name
}

// Dropped lists the stored states that are deleted.
func (r *Resolution) Dropped() (states []string) {
	for _, s := range r.Steps {
		if s.Action == ActionDrop {
			states = append(states, s.Name)
		}
	}
	return states
}

// FollowsRejoined reports whether one of the operators before a view or a sink is among Rejoined.
func (r *Resolution) FollowsRejoined(operators []string) bool { return overlap(operators, r.Rejoined) }

// Resent reports whether a sink is among Resends.
func (r *Resolution) Resent(sink string) bool {
	return slices.ContainsFunc(r.Resends, func(s Resend) bool { return s.Name == sink })
}

// ReplacesInput reports whether a source reads another input than before.
func (r *Resolution) ReplacesInput(source string) bool {
	return slices.ContainsFunc(r.Differences, func(d Difference) bool {
		return d.Kind == Source && d.Name == source && d.Aspect == "input"
	})
}

// Accepted names the states that keep their rows although they count something else from now on.
func (r *Resolution) Accepted() (owners []string) {
	for _, s := range r.Steps {
		if s.Action != ActionAccept && s.Action != ActionDropMap {
			continue
		}
		d := s.Difference
		if onlyLayout := d.Order != nil || d.Type != nil || d.Renamed != nil; onlyLayout {
			continue
		}
		for _, name := range d.States {
			if owner := r.Roles.Owner(name); !r.Fills(owner) && !r.Empties(owner) {
				owners = append(owners, owner)
			}
		}
	}
	return append(owners, r.Shortened...) // they may have counted rows that are now too late
}

// IsUnchanged reports whether a stored state keeps its name, its types and all steps before it.
func (r *Resolution) IsUnchanged(owner string) bool {
	isPart := func(name string) bool { return r.Roles.Owner(name) == owner }
	concerns := func(d Difference) bool {
		return d.Kind == State && isPart(d.Name) || slices.ContainsFunc(d.States, isPart)
	}
	return r.Stays(owner) && !slices.ContainsFunc(r.Differences, concerns)
}
