package definition

import (
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// addingAView returns the change that adds a view to a pipeline with ten states for each table, and its positions.
func addingAView(tables int) (c *Change, positions []txstate.SavedPosition) {
	p := new(plan.Plan)
	p.Definition = new(plan.Definition)
	var schemas []state.Schema
	addState := func(name, source string) {
		s := state.Schema{Name: name, Kind: "rows"}
		schemas = append(schemas, s)
		p.Definition.States = append(p.Definition.States,
			plan.StateDefinition{Schema: s, Paths: []plan.Path{{Source: source}}, NeedsAllInput: true})
	}
	for i := range tables {
		at := txstate.SavedPosition{Txid: 1}
		at.Source = fmt.Sprint("table", i)
		at.Topic = at.Source
		positions = append(positions, at)
		p.Sources = append(p.Sources, &plan.Source{ID: at.Source})
		for n := range 10 {
			addState(fmt.Sprintf("view%d_%d", i, n), at.Source)
		}
	}
	c = &Change{Plan: p, Was: p.Define(schemas), Stored: schemas}
	addState("added", "table0")
	c.Is = p.Define(schemas)
	return c, positions
}

// BenchmarkAddingAView compares definitions with 50 and with 500 tables. A linear cost gives a ratio of 10.
func BenchmarkAddingAView(b *testing.B) {
	var took [2]time.Duration
	for b.Loop() {
		for i, tables := range []int{50, 500} {
			c, positions := addingAView(tables)
			began := time.Now()
			c.history.read = readSources(positions)
			c.addReturningSources()
			r, err := plandiff.Resolve(c.Was, c.Is, c.WithAbsentCopies(), plandiff.Decisions{Fill: []string{"added"}})
			took[i] += time.Since(began)
			if err != nil || len(r.Open) > 0 || len(r.Filled) != 1 {
				b.Fatalf("got %+v, want one state to fill", r)
			}
		}
	}
	b.ReportMetric(took[1].Seconds()/took[0].Seconds(), "ratio")
}
