package plandiff

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file compares and edits the maps of updaters. A table keeps no map that the pipeline lacks. Such entries would be
// hidden, and would outlive their keys. So a removed map has to be dropped or renamed, like a removed field.

// kindMap is the kind of a step's subject that is a map.
const kindMap = "map"

// mapsOnlyIn returns the maps that a table has in one definition, but not in the other.
func mapsOnlyIn(one, other *plan.Definition, table string) []string {
	others := other.Types.States[table].Maps()
	return slices.DeleteFunc(one.Types.States[table].Maps(), func(name string) bool { return slices.Contains(others, name) })
}

// maps reports the maps that a table of the new definition has lost or gained.
func (c *comparison) maps(table string) {
	if c.is.State(table) == nil {
		return
	}
	for _, name := range mapsOnlyIn(&c.was, &c.is, table) {
		c.add(Difference{
			Kind: State, Name: table, Aspect: "the map " + name + " is removed", Need: Rebuild, States: []string{table},
			Means: "its entries must be dropped, or kept under another name",
		})
	}
	if was := c.was.State(table); was == nil || len(was.Paths) == 0 { // its steps are not compared either
		return
	}
	for _, name := range mapsOnlyIn(&c.is, &c.was, table) {
		c.add(Difference{
			Kind: State, Name: table, Aspect: "the map " + name + " is added", Need: Accept, States: []string{table},
			Means: "it begins empty",
		})
	}
}

// FindMap returns the table and the map that have a plan.MapName in a definition.
func FindMap(d *plan.Definition, fullName string) (table, name string, found bool) {
	for table, types := range d.Types.States { // order: at most one matches
		for _, name := range types.Maps() {
			if plan.MapName(table, name) == fullName {
				return table, name, true
			}
		}
	}
	return "", "", false
}

// editMaps takes the drops and the renames of maps out of the decisions, and applies them to the types of the previous
// definition. It runs before the tables are renamed.
func (r *resolver) editMaps() error {
	edits := map[string]plan.MapEdits{} // by the stored name of the table
	var errs []error
	drops := slices.Compact(slices.Sorted(slices.Values(r.d.Drop)))
	renames := r.d.Rename
	r.d.Drop = slices.Clone(r.d.Drop)
	r.d.Rename = maps.Clone(renames)
	for _, fullName := range drops {
		if table, name, found := FindMap(&r.was, fullName); found {
			r.d.Drop = slices.DeleteFunc(r.d.Drop, func(other string) bool { return other == fullName })
			e := edits[table]
			e.Dropped = append(e.Dropped, name)
			edits[table] = e
		}
	}
	for _, fullName := range slices.Sorted(maps.Keys(renames)) {
		table, name, found := FindMap(&r.was, fullName)
		if !found {
			continue
		}
		delete(r.d.Rename, fullName)
		newTable, newName, _ := FindMap(&r.is, renames[fullName])
		if newTable != r.newName(table) {
			errs = append(errs, fmt.Errorf("map %s can't become %s, which is not a map of %s in the pipeline",
				fullName, renames[fullName], r.newName(table)))
			continue
		}
		e := edits[table]
		if e.Renamed == nil {
			e.Renamed = map[string]string{}
		}
		e.Renamed[name] = newName
		edits[table] = e
	}
	r.was.Types.States = maps.Clone(r.was.Types.States)
	for _, table := range slices.Sorted(maps.Keys(edits)) {
		errs = append(errs, r.checkMapEdits(table, edits[table]))
		r.applyMapEdits(table, edits[table])
	}
	return errors.Join(errs...)
}

// checkMapEdits refuses edits that would mix the entries of two maps, or empty one that is still in use.
func (r *resolver) checkMapEdits(table string, e plan.MapEdits) error {
	newTable := r.newName(table)
	if r.is.State(newTable) == nil || slices.Contains(r.d.Drop, table) {
		return phrase.Errorf("%s is not kept in the pipeline: drop or keep it with all its maps", phrase.State(table))
	}
	after := map[string]string{} // the stored name of each map that is kept, by its new name
	for _, old := range r.was.Types.States[table].Maps() {
		name, isRenamed := e.Renamed[old]
		isDropped := slices.Contains(e.Dropped, old)
		switch {
		case isDropped && isRenamed:
			return fmt.Errorf("map %s can't be both dropped and renamed: choose one", plan.MapName(table, old))
		case isDropped:
			continue
		case !isRenamed:
			name = old
		}
		if other, isTaken := after[name]; isTaken {
			return fmt.Errorf("maps %s and %s can't both be %s: each has entries of its own; drop one of them",
				plan.MapName(table, other), plan.MapName(table, old), plan.MapName(newTable, name))
		}
		after[name] = old
	}
	for _, name := range e.Dropped {
		if after[name] == "" && slices.Contains(r.is.Types.States[newTable].Maps(), name) {
			return fmt.Errorf("map %s is still in the pipeline: remove it there first", plan.MapName(table, name))
		}
	}
	return nil
}

func (r *resolver) applyMapEdits(table string, e plan.MapEdits) {
	newTable := r.newName(table)
	r.was.Types.States[table] = e.Apply(r.was.Types.States[table])
	if r.out.MapEdits == nil {
		r.out.MapEdits = map[string]plan.MapEdits{}
	}
	r.out.MapEdits[newTable] = e
	for _, name := range e.Dropped {
		fullName := plan.MapName(table, name)
		r.step(Step{
			Action: ActionDropMap, Kind: kindMap, Subject: fullName, Name: fullName, Means: "its entries are deleted",
			Difference: &Difference{Kind: kindMap, Name: fullName, Aspect: "removed", States: []string{newTable}},
		})
	}
	for _, name := range slices.Sorted(maps.Keys(e.Renamed)) {
		old := plan.MapName(table, name)
		r.step(Step{
			Action: ActionRenameMap, Kind: kindMap, Subject: old, Old: old, Name: plan.MapName(newTable, e.Renamed[name]),
			Means: "its entries are kept under the new name",
		})
	}
}

// dropUnusedEntries drops the state with the entries of a table that has had maps, and is no longer an updater's.
// No rewrite or rebuild reaches that state, so the entries would return with the updater.
func (r *resolver) dropUnusedEntries(table string) {
	hadMaps := len(r.out.MapEdits[table].Dropped)+len(r.was.Types.States[table].Maps()) > 0
	if !hadMaps || r.is.Companion(table, plan.RoleTimers) != nil {
		return
	}
	for _, s := range r.stored {
		isUnused := r.roles.Is(s.Name, plan.RoleTimers) && r.newName(r.roles.Owner(s.Name)) == table
		if !isUnused || slices.Contains(r.d.Drop, s.Name) {
			continue
		}
		r.d.Drop = append(slices.Clip(r.d.Drop), s.Name)
		r.out.Steps = slices.DeleteFunc(r.out.Steps, func(step Step) bool { return step.Action == ActionRename && step.Old == s.Name })
	}
}

// addMaps keeps the open tables that have lost maps. It renames a map if a new one has the same types, and drops it
// otherwise.
func (s Suggester) addMaps(d *Decisions, r *Resolution) (added bool) {
	for _, table := range slices.Sorted(maps.Keys(s.Was.Types.States)) {
		newTable := r.NewName(table)
		isOpen := func(open Difference) bool { return open.Kind == State && open.Name == newTable }
		if r.OldName(newTable) == table && slices.ContainsFunc(r.Open, isOpen) {
			types := r.MapEdits[newTable].Apply(s.Was.Types.States[table])
			added = d.addForMaps(table, newTable, types, s.Is.Types.States[newTable]) || added
		}
	}
	return added
}

// addForMaps adds a decision for each map that a table has lost, and reports whether there is one.
func (d *Decisions) addForMaps(table, newTable string, was, is plan.StoredTypes) (added bool) {
	gained := slices.DeleteFunc(is.Maps(), func(name string) bool { return slices.Contains(was.Maps(), name) })
	for _, old := range was.Maps() {
		if slices.Contains(is.Maps(), old) {
			continue
		}
		added = true
		i := slices.IndexFunc(gained, func(name string) bool {
			return isSameType(was.Named(plan.MapKeyType(old)), is.Named(plan.MapKeyType(name))) &&
				isSameType(was.Named(plan.MapValueType(old)), is.Named(plan.MapValueType(name)))
		})
		if i < 0 {
			d.Drop = append(slices.Clip(d.Drop), plan.MapName(table, old))
			continue
		}
		d.Rename[plan.MapName(table, old)] = plan.MapName(newTable, gained[i])
		gained = slices.Delete(gained, i, i+1)
	}
	return added
}

func isSameType(was, is *plan.StoredType) bool {
	return len(shape.Compare(was.Shape, is.Shape).Changes) == 0
}
