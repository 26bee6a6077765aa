package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// Version declares the version of the functions of the step that produced s. Set a new one whenever their results
// change, because the engine cannot see inside them. The default is empty.
//
// A start with another version, or with a step's first one, fails until a [Migration] accepts or rebuilds each state
// after the step. That includes the states of [UpsertTo]. A sink of [To] needs no decision: it keeps what it has
// written. Workers with different versions do not work together.
//
// The step needs a name, by which the store recognizes it: call [Stream.Name] first, unless the operator takes a name.
// After [From], the version is that of the decoder, and after [Stream.EventTime] that of the event time.
func (s Stream[T]) Version(version string) Stream[T] {
	versionStep(s.flow, &s.n.stepName, version)
	return s
}

// Version is [Stream.Version] for an updating stream. With [PureFunctions], an operator that calls the step's functions
// to retract its rows must be rebuilt.
func (u Updating[T]) Version(version string) Updating[T] {
	u.s.Version(version)
	return u
}

// Version is [Stream.Version] for the functions of the state's key and aggregation, such as that of agg.Fold. A new
// version needs a decision for this state too.
func (s *State[K]) Version(version string) *State[K] {
	s.p.declareVersion(stepID{plan.VersionOfState, s.name}, version)
	return s
}

// Version is [State.Version] for a table. For the function of a [PartitionPersist], call it on the table of [RowsOf].
func (t Table[K, V]) Version(version string) Table[K, V] {
	t.p.declareVersion(stepID{plan.VersionOfState, t.name}, version)
	return t
}

// stepID identifies a step that can have a version.
type stepID struct {
	kind plan.VersionKind
	name string
}

// versionStep implements Stream.Version.
func versionStep(s *flow, n *stepName, version string) {
	p := s.p
	switch {
	case version == "":
	case n.step == plan.EventTimeStep:
		s.sources[0].timeVersion = fmt.Sprintf(" of version %q", version)
		p.describe("  event time of source %s: version %q", s.sources[0].plan.ID, version)
	case s.root != nil:
		p.declareVersion(stepID{plan.VersionOfSource, s.root.plan.ID}, version)
	case p.names[n.step] && n.kind != "":
		s.trail.id = stepID{plan.VersionOfStep, n.step}
		p.declareVersion(s.trail.id, version)
	case s.trail.id != stepID{}:
		p.declareVersion(s.trail.id, version)
	case n.line > 0:
		p.errorf("Version(%q): %s has no name; call Name first", version, n.step)
	default:
		p.errorf("Version(%q): call it on the named step, the state or the table that has the function", version)
	}
}

func (p *Pipeline) declareVersion(id stepID, version string) {
	if version == "" {
		return
	}
	if had, declared := p.versions[id]; declared {
		p.errorf("Version(%q): %s %s already has the version %q", version, id.kind, id.name, had)
	}
	p.versions[id] = version
	p.describe("  %s %s: version %q", id.kind, id.name, version)
	// The flow tells a replay that old batches differ, even if only a sink follows the step.
	p.flows = append(p.flows, plan.Flow{Name: fmt.Sprintf("version of %s %s", id.kind, id.name), Text: version})
}

// defineVersions gives each state the versions that its rows depend on. It also notes the calls that they depend on.
func (p *Pipeline) defineVersions(roles plan.Roles) {
	trails := map[string]*trail{}
	for i := range p.defined {
		trails[p.defined[i].Schema.Name] = p.lineages[i]
	}
	p.noteDependents(trails)
	for i := range p.defined {
		d := &p.defined[i]
		w := versionWalk{p: p, trails: trails, seen: map[visit]bool{}, found: map[string]plan.StepVersion{}}
		w.add(stepID{plan.VersionOfState, roles.Owner(d.Schema.Name)}, false)
		w.walk(p.lineages[i], false)
		d.Versions = nil
		for _, subject := range slices.Sorted(maps.Keys(w.found)) {
			d.Versions = append(d.Versions, w.found[subject])
		}
	}
}

// versionWalk collects the versions upstream of one state, including those of the states that are looked up on the way.
type versionWalk struct {
	p      *Pipeline
	trails map[string]*trail // by the name of a state
	seen   map[visit]bool
	found  map[string]plan.StepVersion // by subject
}

type visit struct {
	at       *trail
	indirect bool // see plan.StepVersion
}

func (w *versionWalk) walk(t *trail, indirect bool) {
	if t == nil || w.seen[visit{t, indirect}] {
		return
	}
	w.seen[visit{t, indirect}] = true
	indirect = indirect || t.storedRows
	if t.source != nil {
		w.add(stepID{plan.VersionOfSource, t.source.plan.ID}, indirect)
	}
	w.add(t.id, indirect)
	w.add(stepID{plan.VersionOfState, t.table}, indirect)
	w.add(stepID{plan.VersionOfState, t.state}, indirect)
	w.walk(w.trails[t.state], indirect)
	for _, from := range t.from {
		w.walk(from, indirect)
	}
}

func (w *versionWalk) add(id stepID, indirect bool) {
	v := plan.StepVersion{Kind: id.kind, Name: id.name, Version: w.p.versions[id], Indirect: indirect}
	if _, known := w.found[v.Subject()]; v.Version != "" && (!known || !indirect) {
		w.found[v.Subject()] = v
	}
}
