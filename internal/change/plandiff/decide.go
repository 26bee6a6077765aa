package plandiff

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Decisions holds the user's choices for settling the differences. The zero value makes no choice.
type Decisions struct {
	Accept          bool              // the changes are intended: existing states keep their rows
	Rename, Sources map[string]string // states, maps and sources with another name, by their old one
	Rebuild         []string          // existing states to rebuild from the recorded batches
	RebuildAll      bool              // every state that the pipeline keeps
	Backfill        []string          // new states to be filled from the recorded batches
	FromInput       bool              // rebuild and backfill from what the sources still hold
	Drop            []string          // states and maps that the pipeline no longer writes, to be removed with their rows

	// AcceptLoss names the sinks and states that may miss results or get them twice. It settles no difference.
	AcceptLoss []string
	// StartEmpty names those of Rebuild and Backfill that do without the input that has been read so far.
	StartEmpty []string
	// DropFields lists the fields of Go types whose stored values are deleted.
	DropFields []plan.StoredField
	// Convert has the functions of the declared migration.
	Convert []plan.Conversion
	// Fill names states to compute again, whether or not they are new. Unlike Rebuild, it leaves the existing operators
	// before them as they are. It can also name a sink that appends: see followAppendingSinks.
	Fill []string
	// FillsQueries keeps Accept from applying to the edited queries of streams, so that they are filled.
	FillsQueries bool
	// Recopy settles any change of a plan.Replica in SQL, by copying it again.
	Recopy bool
	// Empty names the tables of a database that are to be copied again in any case.
	Empty []string
}

// Any reports whether a user has decided anything.
func (d Decisions) Any() bool {
	named := len(d.Rename) + len(d.Sources) + len(d.Rebuild) + len(d.Backfill) + len(d.Drop) + len(d.Convert)
	return d.Accept || d.RebuildAll || named+len(d.DropFields) > 0
}

// Resolve applies decisions to what Compare finds. stored are the schemas of all states in the store: it may hold more than
// the pipeline that ran last has declared, and was.Roles covers them too. Decisions that fit nothing are an error.
func Resolve(was, is plan.Definition, stored []state.Schema, d Decisions) (*Resolution, error) {
	if err := checkTakenNames(&was, &is, stored); err != nil {
		return nil, err
	}
	roles := was.Roles.With(is.Roles)
	was.Roles = roles // its states may get the new names
	r := &resolver{was: was, is: is, roles: roles, stored: stored, d: d, out: &Resolution{Roles: roles}}
	if err := cmp.Or(r.checkLostKeys(), r.editMaps()); err != nil {
		return nil, err
	}
	r.followParts()
	r.followSinks()
	r.followAppendingSinks()
	r.followSourceRenames() // first, or a dropped reader would take the keys of its renamed stream along
	ofJoins := r.followUnnamedJoins()
	r.followDrops()
	r.followRenames()
	if err := r.renames(); err != nil {
		return nil, err
	}
	r.renameTypes()
	if err := r.dropFields(); err != nil {
		return nil, err
	}
	r.alterTables()
	r.alterHistories()
	r.renameColumns()
	for _, s := range r.is.States {
		r.shorten(s.Schema.Name)
	}
	r.followSuccessors()
	ofAggregates := r.editAggregates()
	differences := Compare(r.was, r.is)
	stale := r.emptyReplicas(differences)
	if slices.ContainsFunc(r.out.Alterations, func(a Alteration) bool { return a.Emptied }) { // r.was has changed
		differences = Compare(r.was, r.is)
	}
	r.out.Differences = slices.Concat(differences, ofAggregates, ofJoins, stale, r.renamedWithOtherRows())
	r.left()
	r.compareOutdated()
	r.followViews()
	r.compareSinks()
	r.compareKeyedSinks()
	r.compareUpsertedTables()
	r.compareFileTypes()
	r.followTotals()
	r.followSharedTables()
	if err := r.check(); err != nil {
		return nil, err
	}
	if err := r.reshape(); err != nil {
		return nil, err
	}
	for i := range r.out.Differences {
		r.settle(&r.out.Differences[i])
	}
	r.hideFollowers()
	r.explainAmbiguous()
	r.listRewrites()
	r.moveTimers()
	r.listShortened()
	r.drop()
	r.listFilled()
	r.resend()
	r.out.Retimed = r.retimed()
	r.out.kept = make(map[string]bool, len(r.is.States))
	for i := range r.is.States {
		s := &r.is.States[i]
		w := r.was.State(s.Schema.Name)
		if w == nil && !r.holds(s.Schema.Name) && len(s.Paths) > 0 && !slices.ContainsFunc(s.Paths, underWayIn(&r.was, &r.is)) {
			r.out.unread = append(r.out.unread, s.Schema.Name)
		}
		if w == nil || r.remade(s.Schema.Name) || slices.Contains(r.out.Begun, s.Schema.Name) {
			continue
		}
		r.out.kept[s.Schema.Name] = true
		if !isIdentical(&w.Schema, &s.Schema) && sameForm(&w.Schema, &s.Schema) && !sameSchema(&w.Schema, &s.Schema) {
			r.out.Schemas = append(r.out.Schemas, s.Schema)
		}
	}
	return r.out, nil
}

// checkTakenNames refuses a pipeline that gives the name of a stored table or view to a companion, or the reverse. The
// stored rows would be replaced, although they belong to something else.
func checkTakenNames(was, is *plan.Definition, stored []state.Schema) error {
	for _, s := range stored {
		holder, taker := was.Roles.Owner(s.Name), is.Roles.Owner(s.Name)
		if holder == taker || is.State(s.Name) == nil {
			continue
		}
		dropped := holder
		if is.State(holder) != nil { // only its companion is left over
			dropped = s.Name
		}
		return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("%s needs the name %s in the store, which holds rows of %s under that name", taker, s.Name, holder),
			phrase.Of("give %s another name; or leave it out until %s has deleted those rows",
				taker, cmdline.Migrate.With(cmdline.Drop.Set(dropped))))
	}
	return nil
}

type resolver struct {
	was, is plan.Definition
	roles   plan.Roles // of both
	stored  []state.Schema
	d       Decisions
	unused  []string        // see followUnusedCompanions
	stale   []string        // the leftovers that are dropped because successors need their names
	feeding map[string]bool // see isIntermediate; nil until that needs it
	out     *Resolution
}

// renames validates the requested renames of sources and states, and applies them to a copy of the previous definition,
// which replaces r.was.
func (r *resolver) renames() error {
	var errs []error
	w := r.was
	w.Sources, w.States = slices.Clone(w.Sources), slices.Clone(w.States)
	taken := map[string]string{} // the old name, by the new one
	for _, old := range slices.Sorted(maps.Keys(r.d.Sources)) {
		name := r.d.Sources[old]
		from, to := part(r.was.Sources, old), part(r.is.Sources, name)
		first, twice := taken[name]
		taken[name] = old
		switch {
		case twice:
			errs = append(errs, fmt.Errorf("sources %s and %s can't both become %s: each has positions of its own", first, old, name))
		case from == nil:
			errs = append(errs, noSuch(Source, old, "the store", namesIn(r.was.Sources)))
		case to == nil:
			errs = append(errs, noSuch(Source, name, "the pipeline", namesIn(r.is.Sources)))
		case part(r.was.Sources, name) != nil && r.d.Sources[name] == "":
			errs = append(errs, fmt.Errorf("source %s can't become %s: the store knows a source of that name", old, name))
		default:
			for i := range w.Sources {
				if r.was.Sources[i].Name == old {
					w.Sources[i].Name = name
				}
			}
			r.step(Step{Action: ActionRenameSource, Kind: Source, Subject: old, Old: old, Name: name, Means: "its positions are kept under the new name"})
		}
	}
	for i := range w.States {
		paths := slices.Clone(w.States[i].Paths)
		for j := range paths {
			paths[j].Steps = r.renamedIn(paths[j].Steps)
			if to, ok := r.d.Sources[paths[j].Source]; ok {
				paths[j].Source = to
			}
		}
		sorting.Stable(paths, func(a, b plan.Path) int { return strings.Compare(a.Source, b.Source) })
		w.States[i].Paths = paths
		w.States[i].Versions = r.renamedVersions(w.States[i].Versions)
	}
	clear(taken)
	for _, old := range slices.Sorted(maps.Keys(r.d.Rename)) {
		name := r.d.Rename[old]
		first, twice := taken[name]
		taken[name] = old
		i := slices.IndexFunc(r.stored, func(s state.Schema) bool { return s.Name == old })
		switch {
		case twice:
			errs = append(errs, fmt.Errorf("states %s and %s can't both become %s: each has rows of its own", first, old, name))
		case slices.Contains(r.d.Drop, old):
			errs = append(errs, phrase.Errorf("%s can't be both dropped and renamed to %s: choose one", phrase.State(old), name))
		case i < 0:
			errs = append(errs, r.noSuchState(old, "the store", r.storedNames()))
		case plan.IsEngineState(old):
			errs = append(errs, phrase.Errorf("%s is internal to the engine", phrase.State(old)))
		case r.is.State(name) == nil && !slices.Contains(r.unused, old):
			errs = append(errs, r.noSuchState(name, "the pipeline", statesIn(r.is.States)))
		case r.holds(name) && !r.leaves(name):
			errs = append(errs, phrase.Errorf("%s can't become %s: the store holds a state of that name; drop it, or rename it, too", phrase.State(old), name))
		default:
			if at := slices.IndexFunc(r.was.States, func(s plan.StateDefinition) bool { return s.Schema.Name == old }); at >= 0 {
				w.States[at].Schema.Name = name
			} else { // the store still has the state, but the previous definition no longer declares it
				s := r.stored[i]
				s.Name = name
				w.States = append(w.States, plan.StateDefinition{Schema: s, Settings: r.was.RemovedSettings[old]})
				r.out.Returned = append(r.out.Returned, name)
			}
			r.step(Step{Action: ActionRename, Kind: State, Subject: old, Old: old, Name: name, Means: "its rows are kept under the new name"})
		}
	}
	for i, s := range slices.Backward(r.was.States) {
		if name := s.Schema.Name; taken[name] != "" && slices.Contains(r.d.Drop, name) { // another takes its place
			w.States = slices.Delete(w.States, i, i+1)
		}
	}
	sorting.Sort(w.Sources, func(a, b plan.Part) int { return strings.Compare(a.Name, b.Name) })
	sorting.Sort(w.States, func(a, b plan.StateDefinition) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	r.was = w
	return errors.Join(errs...)
}

// left marks the added states that the store still has from an earlier version of the pipeline. They need a decision,
// because their rows lack the input that was processed while they were removed.
func (r *resolver) left() {
	for i := range r.out.Differences {
		d := &r.out.Differences[i]
		at := slices.IndexFunc(r.stored, func(s state.Schema) bool { return s.Name == d.Name })
		if d.Kind != State || d.Aspect != "added" || at < 0 || r.leaves(d.Name) {
			continue
		}
		r.out.Returned = append(r.out.Returned, d.Name)
		d.Aspect = BackAgain
		d.Need = Accept
		d.Like = ""
		d.Was = schemaText(&r.stored[at])
		d.Means = "the store holds rows of it that nothing has changed since it was taken out of the pipeline"
		is := r.is.State(d.Name)
		fits := sameForm(&r.stored[at], &is.Schema) && r.canReturn(is)
		if is.NeedsAllInput || dropsLateChanges(&r.is, is) || !fits {
			d.Need = Rebuild
		}
	}
}

// check returns an error for each decision that cannot apply to the state that it names.
func (r *resolver) check() error {
	var errs []error
	for _, name := range r.d.Rebuild {
		switch {
		case r.is.State(name) == nil:
			errs = append(errs, r.noSuchState(name, "the pipeline", statesIn(r.is.States)))
		case r.was.State(name) == nil && !r.holds(name):
			errs = append(errs, phrase.Errorf("%s is new: backfill it", phrase.State(name)))
		}
	}
	for _, name := range r.d.Backfill {
		switch {
		case r.is.State(name) == nil:
			errs = append(errs, r.noSuchState(name, "the pipeline", statesIn(r.is.States)))
		case r.was.State(name) != nil:
			errs = append(errs, phrase.Errorf("%s isn't new: rebuild it", phrase.State(name)))
		}
	}
	for _, name := range r.d.Drop {
		renamed := slices.Contains(slices.Collect(maps.Values(r.d.Rename)), name) // order: only membership counts
		switch {
		case !r.holds(name):
			errs = append(errs, r.noSuchState(name, "the store", r.storedNames()))
		case plan.IsEngineState(name):
			errs = append(errs, phrase.Errorf("%s is internal to the engine", phrase.State(name)))
		case r.is.State(name) != nil && r.was.State(name) != nil && !renamed && !slices.Contains(r.stale, name):
			errs = append(errs, phrase.Errorf("%s is still in the pipeline: remove it there first", phrase.State(name)))
		case r.holdsListsOfKeptOwner(name):
			errs = append(errs, phrase.Errorf("%s may hold the lists of %s: drop both or neither", phrase.State(name), phrase.State(r.roles.Owner(name))))
		}
	}
	for _, old := range slices.Sorted(maps.Keys(r.d.Rename)) {
		owner := r.roles.Owner(old)
		if r.holdsListsOfKeptOwner(old) && r.d.Rename[old] != plan.RoleOpen.Of(r.newName(owner)) {
			errs = append(errs, phrase.Errorf("%s may hold the lists of %s: rename %s instead",
				phrase.State(old), phrase.State(owner), owner))
		}
	}
	return errors.Join(errs...)
}

// holdsListsOfKeptOwner reports whether the rows of a state that stays may refer to chunks in the named one.
func (r *resolver) holdsListsOfKeptOwner(name string) bool {
	owner := r.roles.Owner(name)
	now := r.newName(owner)
	if !r.roles.Is(name, plan.RoleOpen) || slices.Contains(r.d.Drop, owner) || r.remade(now) && r.is.State(now) != nil {
		return false
	}
	return slices.ContainsFunc(r.stored, func(s state.Schema) bool {
		return s.Name == owner && slices.ContainsFunc(s.Values, aggfunc.HoldsLongList)
	})
}

// newName returns the name that a stored state has after the migration.
func (r *resolver) newName(name string) string { return cmp.Or(r.d.Rename[name], name) }

// holds reports whether the store has a state with that name, even if the pipeline no longer writes it.
func (r *resolver) holds(name string) bool {
	return slices.ContainsFunc(r.stored, func(s state.Schema) bool { return s.Name == name })
}

func (r *resolver) storedNames() []string {
	return slices.DeleteFunc(lists.Map(r.stored, func(s state.Schema) string { return s.Name }), plan.IsEngineState)
}

// settle adds the step that resolves d. If d needs a decision that the user has not made, it adds d to the open
// differences instead.
func (r *resolver) settle(d *Difference) {
	remade := len(d.States) > 0 && !slices.ContainsFunc(d.States, func(s string) bool { return !r.remade(s) })
	switch {
	case d.Aspect == "added" && d.Kind == State:
		if r.remade(d.Name) {
			return // the step that fills the state is added separately
		}
		if d.Need == Rename && !r.d.Accept && !slices.Contains(r.d.Drop, d.Like) || wouldMiss(&r.was, &r.is, r.is.State(d.Name)) {
			r.out.Open = append(r.out.Open, *d)
			return
		}
		r.step(Step{Action: ActionBegin, Kind: State, Subject: d.Name, Name: d.Name, Means: "empty, with what comes from now on", Difference: d})
	case d.Aspect == "removed" && d.Kind == State:
		if !slices.Contains(r.d.Drop, d.Name) {
			r.step(Step{Action: ActionKeep, Kind: State, Subject: d.Name, Name: d.Name, Means: d.Means, Difference: d})
		}
	case d.Need == Rename && !r.d.Accept:
		r.out.Open = append(r.out.Open, *d)
	case d.Aspect == "added":
		r.step(Step{Action: ActionBegin, Kind: d.Kind, Subject: d.Name, Name: d.Name, Means: d.Means, Difference: d})
	case d.Aspect == "removed":
		r.step(Step{Action: ActionKeep, Kind: d.Kind, Subject: d.Name, Name: d.Name, Means: d.Means, Difference: d})
	case r.isConverted(d), d.Type != nil && remade: // the state has a step of its own
	case d.Need == Nothing:
		r.step(Step{Action: ActionApply, Kind: d.Kind, Subject: d.Name, Name: d.Name, Means: d.Means, Difference: d})
	case remade: // the steps that fill the states are added separately
	case r.accepts(d) && (d.Kind == Sink || d.Type != nil && d.Need == Accept):
		r.step(Step{Action: ActionAccept, Kind: d.Kind, Subject: d.Name, Name: d.Name, Means: d.Means, Difference: d})
	case d.Need == Accept && r.accepts(d):
		r.step(Step{Action: ActionAccept, Kind: d.Kind, Subject: d.Name, Name: d.Name, Means: "the stored rows stay as they are", Difference: d})
	default:
		r.out.Open = append(r.out.Open, *d)
	}
}

func (r *resolver) drop() {
	for _, name := range slices.Sorted(slices.Values(r.d.Drop)) {
		r.step(Step{Action: ActionDrop, Kind: State, Subject: name, Name: name, Means: "its rows are removed"})
	}
}

func (r *resolver) listFilled() {
	from := "the recorded batches"
	if r.d.FromInput {
		from = "what the sources still hold"
	}
	for i := range r.is.States {
		name := r.is.States[i].Schema.Name
		switch {
		case !r.remade(name):
		case r.is.States[i].IndexOf != "":
			r.out.Reindex = append(r.out.Reindex, name)
			means := "filled from the rows of view " + r.is.States[i].IndexOf
			r.step(Step{Action: ActionReindex, Kind: State, Subject: name, Name: name, Means: means})
		case r.was.State(name) != nil:
			r.out.Filled = append(r.out.Filled, name)
			r.step(Step{Action: ActionRebuild, Kind: State, Subject: name, Name: name, Means: "rebuilt from " + from})
		default:
			r.out.Filled = append(r.out.Filled, name)
			r.step(Step{Action: ActionBackfill, Kind: State, Subject: name, Name: name, Means: "filled from " + from})
		}
	}
}

func (r *resolver) step(s Step) { r.out.Steps = append(r.out.Steps, s) }

// noSuchState is noSuch for a state. In SQL it suggests only the names that the file has.
func (r *resolver) noSuchState(name, where string, have []string) error {
	w := Wording{Was: &r.was, Is: &r.is}
	if !w.isSQL() {
		return noSuch(State, name, where, have)
	}
	return noSuch("table or view", name, where, w.readers(have, ""))
}

func noSuch(kind, name, where string, have []string) error {
	hint := ""
	if near, ok := names.Nearest(name, have); ok {
		hint = fmt.Sprintf("; did you mean %s?", near)
	} else if len(have) > 0 {
		hint = "; it has " + strings.Join(have, ", ")
	}
	return fmt.Errorf("%s has no %s %q%s", where, kind, name, hint)
}

func namesIn(all []plan.Part) []string {
	return lists.Map(all, func(p plan.Part) string { return p.Name })
}

func statesIn(all []plan.StateDefinition) []string {
	return lists.Map(all, func(s plan.StateDefinition) string { return s.Schema.Name })
}

func sameSchema(a, b *state.Schema) bool {
	return schemaText(a) == schemaText(b) && (a.Window == nil || b.Window == nil || *a.Window == *b.Window)
}
