package engine

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// LoadFirst makes all other sources wait until this one has been read to the end that it has at the pipeline's first
// start. For Kafka that is the high watermark, so an open transaction delays them. If the run stops while loading, the
// next one resumes and reads up to the same end. Later runs do not wait.
//
// It is the default for a source of Kafka or of files that feeds a table of [Latest] or [Capture] whose current rows are
// looked up, unless the source follows a database's transactions.
func LoadFirst(s *sourceDef) { s.plan.LoadFirst = true }

// LoadAlongside reads a source together with the others, even if its table is looked up. The first lookups can then miss
// rows that have long existed. See [LoadFirst].
func LoadAlongside(s *sourceDef) { s.loadsIfLookedUp = false }

// loading has what decides which sources are loaded first by default.
type loading struct {
	tables  map[string][]*sourceDef // the sources of each table of Latest or Capture
	lookups []currentLookup
}

// currentLookup is a lookup in the current rows of a state.
type currentLookup struct {
	state   string
	readers []*sourceDef
}

func (l *loading) addTable(name string, sources []*sourceDef) {
	if l.tables == nil {
		l.tables = map[string][]*sourceDef{}
	}
	l.tables[name] = sources
}

// loadLookedUpFirst implies LoadFirst for the sources of the tables that are looked up, directly or through a state that
// is computed from them. The plan's text does not show that, because no stored row depends on it.
func (p *Pipeline) loadLookedUpFirst(pl *plan.Plan) {
	for _, s := range p.sources {
		if s.plan.LoadFirst || !s.loadsIfLookedUp || s.transactions != nil {
			continue
		}
		if slices.ContainsFunc(p.loading.lookups, func(l currentLookup) bool { return p.loading.needs(pl, l, s) }) {
			s.plan.LoadFirst = true
			pl.Lines = append(slices.Clip(pl.Lines), "source "+s.plan.ID+" is loaded before others begin, because it is looked up")
		}
	}
}

// needs reports whether a lookup finds rows of a source for the values of another one.
func (l *loading) needs(pl *plan.Plan, lookup currentLookup, source *sourceDef) bool {
	isOther := func(s *sourceDef) bool { return s.declared() != source }
	if !slices.ContainsFunc(lookup.readers, isOther) {
		return false
	}
	for name := range pl.Definition.Lineage([]string{lookup.state}) { // order: whether there is one
		if slices.Contains(l.tables[name], source) {
			return true
		}
	}
	return false
}
