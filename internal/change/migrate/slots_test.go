package migrate

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func TestAChangeGathersTheRowsOfSplitStates(t *testing.T) {
	var r resolution
	r.Resolution = new(plandiff.Resolution)
	r.Change = new(definition.Change)
	r.Fill = new(fillplan.Plan)
	if reason := whyNotOnSlots(new(plan.Plan), &r); reason != "" {
		t.Errorf("a change without any edit gathers all rows, because %s", reason)
	}
	r.Change.Was.Split = []string{"totals"}
	if whyNotOnSlots(new(plan.Plan), &r) == "" {
		t.Error("a fill would read only the master's part of a split state")
	}
}

// recordingSlots counts the writes that it gets, by state.
type recordingSlots struct {
	Slots
	writes  map[string]int
	cleared []string
}

func (s *recordingSlots) Write(_ int, name string, _ state.Write) { s.writes[name]++ }
func (*recordingSlots) Commit()                                   {}

func (s *recordingSlots) Prepare(_ context.Context, _ batch.Txid, cleared []string) error {
	s.cleared = cleared
	return nil
}

// The new timers must be placed by the write that decides the change. Otherwise a failure right after it would leave them
// in the slots, where no reader looks. However many they are, the timers of other states must stay as they are.
func TestAChangeSendsAndPlacesOnlyItsOwnTimers(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	view := state.Schema{Name: "v", Kind: "opaque"}
	newStore := func(schemas ...state.Schema) *pebblestate.DB {
		db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", CreateIfMissing: true, MinFreeBytes: -1})
		must(err)
		t.Cleanup(func() { _ = db.Close() })
		must(db.Commit(ctx, []pebblestate.Commit{{Entry: txstate.Entry{Txid: 1}, Schemas: schemas}}))
		return db
	}
	for _, timers := range []int{1, 2 * maxIndexWrites >> 10} {
		db := newStore(compute.TimersSchema())
		must(db.Place(ctx, pebblestate.Placement{Generation: 1, Slots: 2, Seeded: true}))
		staged := newStore(view, compute.TimersSchema())
		var env fill.Env
		env.Memory.InFlight = 1 << 30
		values := fill.NewWriter(&env, staged, view.Name)
		wakes := fill.NewWriter(&env, staged, compute.TimersState)
		for i := range timers {
			key := fmt.Appendf(nil, "%01024d", i)
			must(values.Write(ctx, state.Set, key, nil))
			must(wakes.Write(ctx, state.Set, compute.TimerKey(view.Name, 1, key), nil))
		}
		must(values.Flush(ctx))
		must(wakes.Flush(ctx))

		slots := &recordingSlots{writes: map[string]int{}}
		firstShard := func([]byte) int { return 0 }
		homes := map[string]func([]byte) int{view.Name: firstShard, compute.TimersState: firstShard}
		edits := Edits{
			Filled: []state.Schema{view}, Staged: []pebblestate.StagedState{{Store: staged, Name: view.Name, Schema: view}},
			slots: &slotEdits{Slots: slots, homes: homes, written: map[string]bool{}},
		}
		f, err := newSwitchRows(ctx, db, &edits)
		must(err)
		m := pebblestate.Migration{Entry: txstate.Entry{Txid: 2}, Plan: pebblestate.Plan{Sum: 1, Definition: []byte("{}")}}
		must(f.complete(&m))
		must(f.switchWithSlots(db, m, edits.Staged))
		f.close()

		if got := slots.writes[compute.TimersState]; got != timers || !slices.Equal(slots.cleared, []string{view.Name}) {
			t.Errorf("the slots get %d of %d timers, and clear %q", got, timers, slots.cleared)
		}
		if placed := db.Placement().States; !slices.Equal(placed, []string{compute.TimersState, view.Name}) {
			t.Errorf("with %d timers, the placement has %q", timers, placed)
		}
	}
}
