package replay

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/deletion"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// stateRenames lists the migrations that have renamed states, oldest first.
type stateRenames []stateRename

type stateRename struct {
	txid batch.Txid
	to   map[string]string // by old name
}

// follow adds the renames of the ledger's next entry.
func (all *stateRenames) follow(e *txstate.Entry) {
	if len(e.Migrated) > 0 {
		*all = append(*all, stateRename{e.Txid, migrationOf(e.Migrated).States})
	}
}

// finish adds the renames of the migration that is under way.
func (all *stateRenames) finish(to map[string]string) {
	*all = append(*all, stateRename{math.MaxInt64, to})
}

// since returns the function that gives the current name of a state that a batch has named.
func (all *stateRenames) since(txid batch.Txid) func(name string) string {
	return func(name string) string {
		for _, r := range *all {
			if r.txid > txid {
				name = cmp.Or(r.to[name], name)
			}
		}
		return name
	}
}

// repeat is deletion.Repeat for an entry.
func (all *stateRenames) repeat(p *plan.Plan, e *txstate.Entry) (repeated []txstate.Deletion, lost []string) {
	for _, d := range e.Deleted {
		again, missed := deletion.Repeat(p, d, all.since(e.Txid))
		repeated = append(repeated, again...)
		lost = append(lost, missed...)
	}
	return repeated, lost
}

// Deletion says what a fill does with the recorded deletions of keys from one state. All names are the current ones.
type Deletion struct {
	Txid     batch.Txid // of the last one
	Names    []string   // the state, and then the views that used it
	Repeated []string   // the states from which the fill deletes the keys
	Lost     []string   // those of Names that the deletion no longer reaches
	// IsEdited says that the sources or the steps that lead to the state have changed since.
	IsEdited bool
	// IsTrimmed says that the ledger no longer has the keys. Txid is then that of the first deletion.
	IsTrimmed bool
}

// Deletions describes the deletions in the ledger for a fill with p. renamed is as Filling.States.
func Deletions(ctx context.Context, p *plan.Plan, db *pebblestate.DB, renamed map[string]string) (all []Deletion, _ error) {
	var renames stateRenames
	var deleting []txstate.Entry
	first, last := db.Ledger()
	for e, err := range db.Store().Entries(ctx, first, last) {
		if err != nil {
			return nil, err
		}
		renames.follow(&e)
		for _, d := range e.Deleted {
			d.Keys = nil // they would only take memory
			deleting = append(deleting, txstate.Entry{Txid: e.Txid, Plan: e.Plan, Deleted: []txstate.Deletion{d}})
		}
	}
	if len(deleting) == 0 {
		return nil, nil
	}
	renames.finish(renamed)
	r := newRun(p, Options{Store: db})
	is := definition.Of(p)
	for i := range deleting {
		e := &deleting[i]
		d := renames.describe(p, e)
		was, known := r.definition(ctx, e.Plan)
		d.IsEdited = !known || !hasSameInput(&was, e.Deleted[0].State, &is, d.Names[0])
		all = append(slices.DeleteFunc(all, d.hasEffectOf), d)
	}
	return all, nil
}

// describe returns the Deletion of an entry that has exactly one.
func (all *stateRenames) describe(p *plan.Plan, e *txstate.Entry) Deletion {
	repeated, lost := all.repeat(p, e)
	d := Deletion{Txid: e.Txid, Lost: lost}
	for _, again := range repeated {
		d.Repeated = append(d.Repeated, again.State)
	}
	currentName := all.since(e.Txid)
	for _, name := range e.Deleted[0].Names {
		d.Names = append(d.Names, currentName(name.Of))
	}
	return d
}

// hasSameInput reports whether two definitions declare the same decoding and steps for a state, under its name in each.
func hasSameInput(was *plan.Definition, old string, is *plan.Definition, name string) bool {
	before := was.State(old)
	after := is.State(name)
	if before == nil || after == nil || !slices.Equal(before.Versions, after.Versions) {
		return false
	}
	return slices.EqualFunc(before.Paths, after.Paths, func(a, b plan.Path) bool {
		return slices.Equal(a.Steps, b.Steps) && slices.Equal(decodingOf(was, a.Source), decodingOf(is, b.Source))
	})
}

// decodingOf returns the settings of a source that can change the values of its records.
func decodingOf(d *plan.Definition, source string) (values []string) {
	for _, part := range d.Sources {
		for _, s := range part.Settings {
			if part.Name == source && !s.Policy && s.Items == nil {
				values = append(values, s.Value)
			}
		}
	}
	return values
}

func (d Deletion) hasEffectOf(o Deletion) bool {
	hasSameStates := slices.Equal(d.Names, o.Names) && slices.Equal(d.Repeated, o.Repeated) && slices.Equal(d.Lost, o.Lost)
	return hasSameStates && d.IsEdited == o.IsEdited
}
