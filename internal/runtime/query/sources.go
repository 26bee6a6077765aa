package query

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/plan"
)

// MaxStaleness returns the plan's limit on the staleness of reads.
func (a *Answers) MaxStaleness() time.Duration { return a.plan.MaxStaleness }

// Sources names all sources of the plan.
func (a *Answers) Sources() (all []string) {
	for _, s := range a.plan.Sources {
		all = append(all, s.ID)
	}
	return all
}

// SourcesOf names the sources that some states depend on, also through the states that they look up.
func (a *Answers) SourcesOf(states ...string) []string { return sourcesOf(a.Definition(), states...) }

func sourcesOf(d *plan.Definition, states ...string) (sources []string) {
	states = slices.Clone(states)
	for i := 0; i < len(states); i++ {
		def := d.State(states[i])
		if def == nil {
			continue
		}
		sources = append(sources, d.SourcesOf(def.Paths)...)
		for _, joined := range def.Joins {
			if !slices.Contains(states, joined) {
				states = append(states, joined)
			}
		}
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

// Sources names the sources that the table's rows depend on.
func (t *Table) Sources() []string { return t.answers.SourcesOf(t.states()...) }

// CheckStaleness returns an error if the table's rows may be older than the reader accepts.
func (t *Table) CheckStaleness(r *staleness.Reader) error {
	removed, err := t.IsRemoved()
	if err != nil {
		return err
	}
	if removed {
		return r.Check(t.Sources(), t.Schema.Name)
	}
	return r.Check(t.Sources())
}
