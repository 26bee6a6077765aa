package replay

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Edits are the changes of a pipeline within a range of txids. The history of a state reaches across those that have
// left it alone, along with all that it is computed from.
type Edits struct {
	// IsCurrent says that the reader's pipeline is the one that the store has now.
	IsCurrent bool

	plan  *plan.Plan
	is    plan.Definition
	parts map[string]bool // see plan.Relation.Parts
	list  []edit          // oldest first

	upgradedAt batch.Txid // see plan.Definition.UpgradedAt
}

// edit is a migration, the batches of another version of the pipeline, or both in that order.
type edit struct {
	last batch.Txid
	plan uint64 // the hash of the other version
	// causes says what has happened to each affected state, by the name of its owner.
	causes map[string]cause
	// ofAll is set if every state counts as affected.
	ofAll cause
}

// cause completes the sentence "The history of a state begins at the txid where".
type cause string

const (
	wasAdded        cause = "it was added"
	wasRemoved      cause = "it was removed"
	wasRenamed      cause = "it was renamed"
	wasEdited       cause = "it was edited"
	wasRefilled     cause = "it was computed again"
	inputEdited     cause = "its input was edited"
	inputRenamed    cause = "its source was renamed"
	failuresDropped cause = "fail_view ceased to apply to it"
	wasUpgraded     cause = "the store was upgraded"
	otherVersion    cause = "the pipeline changed"
)

// Edit is a change that has affected a state.
type Edit struct {
	// Txid is the last one before the state's present history.
	Txid batch.Txid
	// Cause is a clause such as "it was added".
	Cause phrase.Phrase
}

// ReadEdits finds the changes after one txid and up to another, as seen from the pipeline p.
func ReadEdits(ctx context.Context, p *plan.Plan, store *pebblestate.DB, after, to batch.Txid) (*Edits, error) {
	r := newRun(p, Options{Store: store})
	if err := r.followStore(ctx); err != nil {
		return nil, err
	}
	return r.readEdits(ctx, after, to)
}

func (r *run) readEdits(ctx context.Context, after, to batch.Txid) (*Edits, error) {
	stored, _, err := r.o.Store.Plan(ctx)
	if err != nil {
		return nil, err
	}
	x := &Edits{IsCurrent: stored.Sum == r.sum, plan: r.plan, is: definition.Of(r.plan), parts: map[string]bool{}}
	latest, _ := r.definition(ctx, stored.Sum)
	x.upgradedAt = latest.UpgradedAt
	for _, parts := range x.is.Parts { // order: a set
		for _, name := range parts {
			x.parts[name] = true
		}
	}
	if after >= to {
		return x, nil
	}
	return x, r.addEdits(ctx, x, after+1, to)
}

// addEdits appends the changes that a range of entries shows.
func (r *run) addEdits(ctx context.Context, x *Edits, from, to batch.Txid) error {
	var open *edit // the entries of another version that precede e
	for e, err := range r.o.Store.Store().Entries(ctx, from, to) {
		if err != nil {
			return err
		}
		switch {
		case e.Txid <= x.upgradedAt:
			x.list = []edit{{last: e.Txid, ofAll: wasUpgraded}}
			continue
		case len(e.Migrated) > 0:
			x.addMigration(open, &e)
			open = nil
		case e.Reset: // a reset belongs to no plan
			continue
		}
		switch {
		case r.reproduces(ctx, e.Plan):
			open = nil
		case open != nil && open.plan == e.Plan:
			open.last = e.Txid
		default:
			open = r.addVersion(ctx, x, &e)
		}
	}
	return nil
}

// add appends an empty edit. The result is valid until the next call.
func (x *Edits) add() *edit {
	x.list = append(x.list, edit{causes: map[string]cause{}})
	return &x.list[len(x.list)-1]
}

// addVersion appends the edit that begins with an entry of another version of the pipeline.
func (r *run) addVersion(ctx context.Context, x *Edits, e *txstate.Entry) *edit {
	added := x.add()
	added.last = e.Txid
	added.plan = e.Plan
	if !upgrade.HasComparableDigests(e.Semantics) { // nothing would show a wrong result
		added.ofAll = otherVersion
	}
	was, _ := r.definition(ctx, e.Plan) // an unknown plan counts as reproduced
	roles := was.Roles.With(x.is.Roles)
	for _, d := range plandiff.Compare(was, x.is) {
		for _, name := range d.States {
			owner := roles.Owner(name)
			switch {
			case x.is.State(owner) == nil:
				added.note(owner, wasRemoved)
			case was.State(owner) == nil:
				added.note(owner, wasAdded)
			case d.Need == plandiff.Nothing && d.Type == nil: // the digests show whether it matters
			case d.Kind == plandiff.State:
				added.note(owner, wasEdited)
			default:
				added.note(owner, inputEdited)
			}
		}
	}
	for i := range was.States { // the ledger does not show whether rows have failed, which has made the view unreadable
		if name := was.States[i].Schema.Name; was.Roles.Is(name, plan.RoleFailures) && x.is.State(name) == nil {
			added.note(roles.Owner(name), failuresDropped)
		}
	}
	return added
}

// addMigration notes the states whose rows a migration has changed. e is the edit of the entries before it, or nil.
func (x *Edits) addMigration(e *edit, migration *txstate.Entry) {
	if e == nil {
		e = x.add()
	}
	e.last = migration.Txid
	for _, s := range plandiff.DecodeSteps(migration.Migrated) {
		owner := x.is.Roles.Owner(s.Name)
		switch s.Action {
		case plandiff.ActionInPlace, plandiff.ActionDeclared, plandiff.ActionAcceptLoss, plandiff.ActionCheck, plandiff.ActionCopy:
			// No result depends on these.
		case plandiff.ActionBegin, plandiff.ActionKeep, plandiff.ActionApply,
			plandiff.ActionDropField, plandiff.ActionDropMap, plandiff.ActionRenameMap:
			// The definitions show whom these concern.
		case plandiff.ActionAccept:
			if s.Kind == plandiff.State {
				e.note(owner, wasEdited)
			}
		case plandiff.ActionAlter, plandiff.ActionReshape, plandiff.ActionRetime:
			e.note(owner, wasEdited)
		case plandiff.ActionRebuild, plandiff.ActionBackfill, plandiff.ActionReindex, plandiff.ActionFetch:
			e.note(owner, wasRefilled)
		case plandiff.ActionRename:
			e.causes[owner] = wasRenamed
			e.note(s.Old, wasRenamed)
		case plandiff.ActionRenameSource:
			for _, state := range x.is.States {
				if slices.Contains(plan.SourcesOf(state.Paths), s.Name) {
					e.causes[x.is.Roles.Owner(state.Schema.Name)] = inputRenamed
				}
			}
		case plandiff.ActionDrop:
			e.note(s.Name, wasRemoved)
		case plandiff.ActionCorrect:
			e.note(owner, wasUpgraded)
		default:
			e.ofAll = otherVersion
		}
	}
}

// note records the first cause for a state.
func (e *edit) note(owner string, c cause) {
	if e.causes[owner] == "" {
		e.causes[owner] = c
	}
}

// Any reports whether the pipeline has changed at all.
func (x *Edits) Any() bool { return len(x.list) > 0 }

// anyAfter reports whether the pipeline has changed after a txid.
func (x *Edits) anyAfter(txid batch.Txid) bool { return x.Any() && x.list[len(x.list)-1].last > txid }

// Last returns the last change that has affected a state or what it is computed from, or nil.
func (x *Edits) Last(state string) *Edit {
	lineage := slices.Sorted(maps.Keys(x.lineage(state)))
	for _, e := range slices.Backward(x.list) {
		if c := x.causeIn(&e, state, lineage); c != nil {
			return &Edit{Txid: e.last, Cause: c}
		}
	}
	return nil
}

// causeIn returns how an edit has affected a state, or nil.
func (x *Edits) causeIn(e *edit, state string, lineage []string) phrase.Phrase {
	if c := e.causes[x.is.Roles.Owner(state)]; c != "" {
		return phrase.Plain(c)
	}
	if plan.IsEngineState(state) { // any part of the pipeline may write to it
		return phrase.Plain(otherVersion)
	}
	if e.ofAll != "" {
		return phrase.Plain(e.ofAll)
	}
	var found phrase.Phrase
	for _, input := range lineage {
		switch {
		case e.causes[input] == "":
		case x.is.Roles.Is(input, plan.RoleNamed):
			return phrase.Of("%s, which it reads, was changed", phrase.State(input))
		default:
			found = phrase.Plain(wasEdited)
		}
	}
	return found
}

// LeftAlone names the tables, views, indexes and states of the user that no change has affected.
func (x *Edits) LeftAlone() (states []string) {
	for i := range x.is.States {
		if name := x.is.States[i].Schema.Name; x.isReadable(name) && x.Last(name) == nil {
			states = append(states, name)
		}
	}
	return states
}

// Has reports whether the reader's pipeline has a state.
func (x *Edits) Has(state string) bool { return x.is.State(state) != nil || plan.IsEngineState(state) }

// Roles returns the identities of the pipeline's states.
func (x *Edits) Roles() plan.Roles { return x.is.Roles }

// isReadable reports whether queries read a state. Only its operator reads any other.
func (x *Edits) isReadable(state string) bool {
	return x.is.Roles.Is(state, plan.RoleNamed) || x.is.Roles.Is(state, plan.RoleViewIndex) || x.parts[state]
}

// lineage is plan.Definition.Lineage, with the indexes that joins share.
func (x *Edits) lineage(states ...string) map[string]bool {
	found := x.is.Lineage(states)
	for _, e := range slices.Backward(x.plan.Exchanges) { // readers come after their inputs
		if p := e.Process(); p != nil && p.Shared != "" && found[x.is.Roles.Owner(p.State.Schema.Name)] {
			maps.Copy(found, x.is.Lineage([]string{p.Shared}))
		}
	}
	return found
}
