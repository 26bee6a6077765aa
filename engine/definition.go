package engine

import (
	"regexp"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// trail is a stream's lineage, for the plan's definition. It holds only the kinds of the operators, because the user's
// functions cannot be inspected.
type trail struct {
	source *sourceDef // nil after an operator
	from   []*trail
	step   *string       // the operator's name, which Stream.Name may change later
	table  string        // the table that the operator looks up
	join   *state.Schema // the state in which a join keeps its waiting values

	state     string // the state that the operator reads
	updatesOf string // the state whose Updates start here
	lateFor   string // the state whose sessions decide which values start here

	id         stepID // the step whose version applies here; zero if there is none
	storedRows bool   // an updating stream starts here, at the rows of state
	inserts    bool   // an updating stream starts here, at values that are never retracted
	passesAll  bool   // the operator is known to take or to forward each value
	newValues  bool   // the new versions of changing rows start here, as plain values

	lateRows lateRowsRule
}

// downstream returns the trail of a stream that an operator derives from t.
func (t *trail) downstream(step *string) *trail { return &trail{from: []*trail{t}, step: step} }

// stepNumber matches the number in a label such as "map 3". A definition omits that number, because it changes when an
// operator is added elsewhere.
var stepNumber = regexp.MustCompile(` \d+$`)

// paths returns each chain of operators from a source to the end of the trail, and the tables that they look up. It
// omits three operators: a peek changes nothing, a merge only combines chains, and event times are described with the
// source.
func (t *trail) paths() (paths []plan.Path, tables []string) {
	if t == nil {
		return nil, nil
	}
	if t.source != nil {
		return []plan.Path{{Source: t.source.plan.ID}}, nil
	}
	step := ""
	if t.step != nil {
		step = stepNumber.ReplaceAllString(*t.step, "")
	}
	if t.table != "" {
		step += " in " + t.table
		tables = append(tables, t.table)
	}
	for _, f := range t.from {
		ws, ts := f.paths()
		tables = append(tables, ts...)
		for _, w := range ws {
			if step != "" && step != "peek" && step != "merge" && step != "event time" {
				w.Steps = append(slices.Clip(w.Steps), step)
			}
			paths = append(paths, w)
		}
	}
	return paths, tables
}

// joins returns the names of the join states on the trail.
func (t *trail) joins() (names []string) {
	if t == nil {
		return nil
	}
	for _, f := range t.from {
		names = append(names, f.joins()...)
	}
	if t.join != nil {
		names = append(names, t.join.Name)
	}
	return names
}

// states lists the states that the values at the end of the trail depend on.
func (t *trail) states() (names []string) {
	if t == nil {
		return nil
	}
	for _, f := range t.from {
		names = append(names, f.states()...)
	}
	if t.join != nil {
		names = append(names, t.join.Name)
	}
	if t.state != "" {
		names = append(names, t.state)
	}
	if t.lateFor != "" {
		names = append(names, t.lateFor)
	}
	return names
}

// hasVersions reports whether a value at the end of the trail can be a new version of an earlier one.
func (t *trail) hasVersions() bool {
	if t == nil {
		return false
	}
	return t.newValues || t.updatesOf != "" || slices.ContainsFunc(t.from, (*trail).hasVersions)
}

// defineFlow adds a sink or a named operator to the definition, together with the sources that feed it.
func (p *Pipeline) defineFlow(t *trail, name, text string) {
	paths, _ := t.paths()
	p.flows = append(p.flows, plan.Flow{Name: name, Text: text, Sources: plan.SourcesOf(paths)})
}

// define records a state's lineage.
func (p *Pipeline) define(t *trail, name string, last ...string) {
	paths, tables := t.paths()
	for i := range paths {
		paths[i].Steps = append(slices.Clip(paths[i].Steps), last...)
	}
	p.lineages[len(p.defined)] = t
	p.defined = append(p.defined, plan.StateDefinition{Schema: state.Schema{Name: name}, Paths: paths, Tables: tables, Joins: t.joins()})
}

// roles returns the identities of the pipeline's states and of their companions.
func (p *Pipeline) roles() plan.Roles {
	var schemas []state.Schema
	for _, e := range p.exchanges {
		for _, s := range compute.StatesOf(e) {
			schemas = append(schemas, s.Schema)
		}
	}
	all := plan.Roles{}
	for name, id := range p.states { // order: each state is declared separately
		all.Declare(name, id, schemas)
	}
	return all
}

// definition describes the pipeline's sources, states, tables and flows. The store keeps it, so that a later run can
// report what has changed.
func (p *Pipeline) definition() *plan.Definition {
	d := &plan.Definition{States: p.defined, Tables: p.tables, Flows: p.flows, Roles: p.roles()}
	p.defineVersions(d.Roles)
	p.defineRetentions(d)
	d.ShadowedColumns = map[string][]string{}
	for _, s := range p.sinks {
		d.ShadowedColumns[s.plan.Name] = s.shadowed
		if s.isKeyedTopic && !s.upsert && s.trail.hasVersions() {
			d.KeyedSinks = append(d.KeyedSinks, s.plan.Name)
		}
	}
	d.Reads = map[string][]string{}
	for i := range p.defined {
		d.Reads[p.defined[i].Schema.Name] = p.lineages[i].states()
	}
	p.defineSinksOfJoins(d)
	for _, s := range p.sources {
		part := plan.Part{Name: s.plan.ID, Settings: []plan.Setting{
			{Name: "input", Value: s.desc, Items: s.inputs},
			{Name: "decode", Value: s.decode},
			{Name: "on_bad_record", Value: p.onBad.String(), Policy: true},
		}}
		if s.format.Debezium && s.format.Zone {
			part.Settings = append(part.Settings, cdc.ZoneSetting)
		}
		if s.skipTombstones {
			part.Settings = append(part.Settings, plan.Setting{Name: "tombstones", Value: "skip", Policy: true})
		}
		if p.dead != nil {
			part.Settings = append(part.Settings, plan.Setting{Name: "dead_letters", Value: p.dead.limit.Definition(), Policy: true})
		}
		if t := s.plan.Time; t != nil {
			part.Settings = append(part.Settings,
				plan.Setting{Name: "time", Value: "a function" + s.timeSteps + s.timeVersion},
				plan.Setting{Name: "lateness", Value: t.Lateness.String(), Policy: true},
				plan.Setting{Name: "idle", Value: or(t.Idle, plan.DefaultIdle).String(), Policy: true},
				plan.Setting{Name: "future", Value: or(t.Future, plan.DefaultFuture).String(), Policy: true})
			if t.Advances {
				part.Settings = append(part.Settings, plan.Setting{Name: "on_idle", Value: "advance", Policy: true})
			}
		}
		d.Sources = append(d.Sources, part)
	}
	return d
}

// defineSinksOfJoins sets plan.StateDefinition.Sinks. The sinks are sorted by now.
func (p *Pipeline) defineSinksOfJoins(d *plan.Definition) {
	for _, s := range p.sinks {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(s.trail.joins()))) {
			if d.Roles.Is(name, plan.RoleJoin) {
				d.State(name).Sinks = append(d.State(name).Sinks, s.plan.Name)
			}
		}
	}
}

func or(d, def time.Duration) time.Duration {
	if d == 0 {
		return def
	}
	return d
}
