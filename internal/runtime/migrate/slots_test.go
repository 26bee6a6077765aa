package migrate

import (
	"context"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/definition"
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

// recordingSlots notes the states of the writes that it gets.
type recordingSlots struct {
	Slots
	written []string
}

func (s *recordingSlots) Write(_ int, name string, _ state.Write) {
	s.written = append(s.written, name)
}

func (*recordingSlots) Prepare(context.Context, batch.Txid, []string) error { return nil }
func (*recordingSlots) Commit()                                             {}

func firstShard([]byte) int { return 0 }

// If the master placed them later, a failure in between would leave timers in the slots that no reader asks them for.
func TestTheFirstTimersArePlacedByTheWriteThatDecidesAChange(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", CreateIfMissing: true, MinFreeBytes: -1})
	must(err)
	defer db.Close()
	first := pebblestate.Commit{Entry: txstate.Entry{Txid: 1}, Schemas: []state.Schema{compute.TimersSchema()}}
	must(db.Commit(ctx, []pebblestate.Commit{first}))
	must(db.Place(ctx, pebblestate.Placement{Generation: 1, Slots: 2, Seeded: true}))

	slots := new(recordingSlots)
	homes := map[string]func([]byte) int{compute.TimersState: firstShard}
	f, err := newSwitchRows(ctx, db, &Edits{slots: &slotEdits{Slots: slots, homes: homes, limit: maxSlotBytes}})
	must(err)
	defer f.close()
	timer := state.Write{Op: state.Set, Key: compute.TimerKey("v", 1, []byte("k")), Value: []byte{}}
	m := pebblestate.Migration{
		Entry: txstate.Entry{Txid: 2}, Plan: pebblestate.Plan{Sum: 1, Definition: []byte("{}")},
		Writes: map[string][]state.Write{compute.TimersState: {timer}},
	}
	must(f.switchWithSlots(db, m, nil))

	want := []string{compute.TimersState}
	if placed := db.Placement().States; !slices.Equal(slots.written, want) || !slices.Equal(placed, want) {
		t.Errorf("the slots have got rows of %q, and the placement has %q; want %q in both", slots.written, placed, want)
	}
}

func TestTheLimitOnNewRowsCoversTheMemoryOfSmallOnes(t *testing.T) {
	const limit, slots, decodedWrite = 1 << 20, 10, 56
	for name, copies := range map[string]int{"homed": 1, "everywhere": slots} {
		got := new(recordingSlots)
		edits := slotEdits{Slots: got, count: slots, limit: limit, homes: map[string]func([]byte) int{"homed": firstShard}}
		var err error
		for err == nil {
			err = edits.write(name, state.Write{Op: state.Delete, Key: []byte{1}})
		}
		if used := len(got.written) * copies * decodedWrite; used == 0 || used > limit || batch.CodeOf(err) != batch.CodePlanChanged {
			t.Errorf("%s: the slots would decode %d bytes before the error %v", name, used, err)
		}
	}
}
