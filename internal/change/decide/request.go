package decide

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Request asks for the decision about a change. It has the user's decisions, and the situation in which they apply.
type Request struct {
	Accept     bool          // states continue although the steps that feed them have changed
	Rename     []plan.Rename // states and sources with a new name
	Rebuild    []string      // existing states to recompute from the recorded batches
	RebuildAll bool          // recompute every state
	Backfill   []string      // new states to compute from the recorded batches
	FromInput  bool          // rebuild and backfill from what the sources still hold
	StartEmpty []string      // new or existing states that do without the input that has been read so far
	Drop       []string      // states to remove, with their rows
	AcceptLoss []string      // sinks and states that may miss results, or get them twice
	// DropFields lists the fields of Go types whose stored values are deleted.
	DropFields []plan.StoredField

	// Automatic makes the decisions that a pipeline in SQL implies, unless another field decides anything. It fills the
	// views and sinks that are new or changed, and deletes the removed states whose loss costs nothing. For an
	// exception, see Request.completed.
	Automatic bool
	// Stopped says that no batch can commit before the migration, so that an operator without waiting rows has none to lose.
	Stopped bool
	// Reloading says that a running pipeline makes the change.
	Reloading bool
	// Heals names a suspended operator that is filled again, with all that follows it.
	Heals string

	convert  []plan.Conversion // those of the declared migration
	declared bool              // the decisions include those of a migration that the store has not applied
	// suffices says that the declared decisions leave no difference open.
	suffices bool
	// ofRun says that a run checks its own change: see Decision.reliesOnInput.
	ofRun bool
	// describing says that the change is only reported, so the stored aggregates need not be checked. A cluster's slots
	// may not answer before its master has started.
	describing bool
	// holders names the new states that are filled although the user has not named them: see Decision.discardedHolders.
	holders []string
	// keeps names the outdated states that keep their rows: see Request.decideUpgrade.
	keeps []string
	// fillsQueries is plandiff.Decisions.FillsQueries.
	fillsQueries bool
}

// Decides reports whether the request holds a user's decision.
func (q Request) Decides() bool {
	named := len(q.Rename) + len(q.Rebuild) + len(q.Backfill) + len(q.Drop) + len(q.DropFields) + len(q.convert)
	return q.Accept || q.RebuildAll || named+len(q.StartEmpty)+len(q.AcceptLoss) > 0
}

// With returns the request with the decisions of m added.
func (q Request) With(m *plan.Migration) Request {
	isEvery := func(name string) bool { return name == plan.EveryState }
	q.Accept = q.Accept || m.Accept
	q.FromInput = q.FromInput || m.FromInput
	q.RebuildAll = q.RebuildAll || slices.ContainsFunc(m.Rebuild, isEvery)
	q.Rebuild = union(q.Rebuild, slices.DeleteFunc(slices.Clone(m.Rebuild), isEvery))
	q.Rename = slices.Concat(q.Rename, m.Rename)
	q.Backfill = union(q.Backfill, m.Backfill)
	q.StartEmpty = union(q.StartEmpty, m.StartEmpty)
	q.Drop = union(q.Drop, m.Drop)
	q.AcceptLoss = union(q.AcceptLoss, m.AcceptLoss)
	q.DropFields = slices.Concat(q.DropFields, m.DropFields)
	if q.convert == nil { // otherwise it has those of the declaration already
		q.convert = m.Convert
	}
	return q
}

// union returns the names in some lists, sorted and without duplicates.
func union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// decisions converts the request, and determines whether each rename is of a state or of a source.
func (q Request) decisions(was, is plan.Definition, stored []state.Schema) (plandiff.Decisions, error) {
	d := plandiff.Decisions{
		Accept: q.Accept, Rename: map[string]string{}, Sources: map[string]string{}, Rebuild: q.Rebuild,
		RebuildAll: q.RebuildAll, Backfill: q.Backfill, Drop: q.Drop, FromInput: q.FromInput, Convert: q.convert,
		DropFields: q.DropFields, StartEmpty: q.StartEmpty, FillsQueries: q.fillsQueries, AcceptLoss: q.AcceptLoss,
	}
	for _, names := range []*[]string{&d.Rebuild, &d.Backfill, &d.StartEmpty} {
		*names = plandiff.WithSinkStates(&is, *names)
	}
	for _, r := range q.Rename {
		isState := slices.ContainsFunc(stored, func(s state.Schema) bool { return s.Name == r.Old }) &&
			slices.ContainsFunc(is.States, func(s plan.StateDefinition) bool { return s.Schema.Name == r.New })
		isSource := slices.ContainsFunc(was.Sources, func(p plan.Part) bool { return p.Name == r.Old }) &&
			slices.ContainsFunc(is.Sources, func(p plan.Part) bool { return p.Name == r.New })
		_, _, isMap := plandiff.FindMap(&was, r.Old)
		into := d.Rename
		switch {
		case r.Kind == plandiff.State, r.Kind == "" && isMap, r.Kind == "" && isState && !isSource:
		case r.Kind == plandiff.Source, r.Kind == "" && isSource && !isState:
			into = d.Sources
		case isState && isSource:
			return d, cmdline.UsageErrorf("%s %s: both a state and a source have these names: pass state:%[2]s or source:%[2]s",
				cmdline.Rename, r)
		default:
			return d, cmdline.UsageErrorf("%s %s: neither a state nor a source is called %s in the store and %s in the pipeline",
				cmdline.Rename, r, r.Old, r.New)
		}
		if had, ok := into[r.Old]; ok && had != r.New {
			return d, cmdline.UsageErrorf("%s %s: it is also being renamed to %s", cmdline.Rename, r, had)
		}
		into[r.Old] = r.New
	}
	return withEmptyStarts(d, &was)
}

// withEmptyStarts adds each state of d.StartEmpty to those that are rebuilt or backfilled.
func withEmptyStarts(d plandiff.Decisions, was *plan.Definition) (plandiff.Decisions, error) {
	named := slices.Concat(d.Rebuild, d.Backfill)
	renamed := slices.Sorted(maps.Values(d.Rename))
	for _, name := range d.StartEmpty {
		exists := was.State(name) != nil && d.Rename[name] == "" || was.Query(name) != nil || slices.Contains(renamed, name)
		switch {
		case slices.Contains(named, name):
			return d, cmdline.UsageErrorf("%s cannot both start empty and be filled: choose one", phrase.State(name))
		case exists:
			d.Rebuild = append(slices.Clip(d.Rebuild), name)
		default:
			d.Backfill = append(slices.Clip(d.Backfill), name)
		}
	}
	return d, nil
}
