package fillplan

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// Lookup says that the replay looks up the current rows of a state. The recorded batches may have read the source of
// that state too late for it.
type Lookup struct {
	// Table is that source, and Streams are the sources of the records that look it up.
	Table   string
	Streams []string
	// ComesFirst says that Table is among Request.Tables.
	ComesFirst bool
}

// lookups returns Plan.Lookups, given the states that the replay computes.
func (c *chooser) lookups(computed []string) (all []Lookup) {
	readers := map[string][]string{}
	for _, o := range c.Operators {
		if !slices.Contains(computed, o.Name) {
			continue
		}
		tables := c.lookedUpBy(c.operators[o.Name])
		if len(tables) == 0 {
			continue
		}
		streams := slices.Sorted(maps.Keys(c.upstream(c.operators[o.Name]).sources))
		streams = slices.DeleteFunc(streams, func(source string) bool {
			return slices.Contains(tables, source) || slices.Contains(c.Tables, source)
		})
		for _, table := range tables {
			readers[table] = append(readers[table], streams...)
		}
	}
	for _, table := range slices.Sorted(maps.Keys(readers)) {
		streams := slices.Compact(slices.Sorted(slices.Values(readers[table])))
		all = append(all, Lookup{Table: table, Streams: streams, ComesFirst: slices.Contains(c.Tables, table)})
	}
	return all
}

// lookedUpBy names the sources of the states that an operator looks up. It leaves out the streams that also bring the
// operator's own records, because those cannot be read before themselves.
func (c *chooser) lookedUpBy(o *operator) []string {
	states := slices.DeleteFunc(slices.Clone(o.Past), func(name string) bool { return !slices.Contains(c.LookedUp, name) })
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.reach(states, nil).sources)), func(source string) bool {
		return !slices.Contains(c.Tables, source) && c.getsRecords(o, source)
	})
}

// getsRecords reports whether a source reaches an operator by a path that is not a lookup.
func (c *chooser) getsRecords(o *operator, source string) bool {
	// The Past of an operator in Go also has what precedes its tables, but its paths do not begin there.
	if !slices.Contains(plan.SourcesOf(c.Is.State(o.Name).Paths), source) {
		return false
	}
	seen := map[string]bool{}
	for pending := []*operator{o}; len(pending) > 0; pending = pending[1:] {
		from := pending[0]
		if slices.Contains(from.Sources, source) {
			return true
		}
		for _, name := range slices.Concat(from.Rows, from.Past) {
			isLookup := slices.Contains(c.LookedUp, name) && !slices.Contains(from.Rows, name)
			if next := c.operators[name]; next != nil && !isLookup && !seen[name] {
				seen[name] = true
				pending = append(pending, next)
			}
		}
	}
	return false
}
