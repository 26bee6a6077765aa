package plan

import "slices"

// This file names the maps of updaters. They are not states: their entries are stored with the updater's timers, and a
// definition knows them by their types.

// MapName returns the name by which users refer to an updater's map.
func MapName(table, name string) string { return table + "." + name }

// MapKeyType returns the StoredType.Name of a map's keys. Stores have it, so it must not change.
func MapKeyType(name string) string { return "keys of the map " + name }

// MapValueType is like MapKeyType for the map's values.
func MapValueType(name string) string { return "map " + name }

// Maps returns the names of the maps that the types belong to.
func (all StoredTypes) Maps() (names []string) {
	for _, t := range all {
		if t.Map != "" && !slices.Contains(names, t.Map) {
			names = append(names, t.Map)
		}
	}
	return names
}

// MapEdits says what a migration does to the maps of one updater.
type MapEdits struct {
	Dropped []string
	Renamed map[string]string // the new names, by the stored ones
}

// Apply returns the types that the updater stores after the edits.
func (e MapEdits) Apply(stored StoredTypes) (after StoredTypes) {
	for _, t := range stored {
		if slices.Contains(e.Dropped, t.Map) {
			continue
		}
		if name, isRenamed := e.Renamed[t.Map]; isRenamed {
			if t.Name == MapKeyType(t.Map) {
				t.Name = MapKeyType(name)
			} else {
				t.Name = MapValueType(name)
			}
			t.Map = name
		}
		after = append(after, t)
	}
	return after
}
