package compute

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
)

// The output of the current exchange is not available to early runs, even if it has run early itself. A failure state
// gets deltas from exchanges that it waits for only through its operator.
func TestLookaheadWaitsForTheCurrentExchangeThroughFinishedOnes(t *testing.T) {
	const sender, operator, failures = 1, 2, 3
	exchanges := []*plan.Exchange{{}, {}, {}, {}}
	plan.Chain(exchanges, sender, failures, new(plan.Upstream))
	program := &Program{plan: &plan.Plan{Computation: plan.Computation{Exchanges: exchanges}}}
	l := &lookahead{
		Stages:  &Stages{Program: program},
		current: Step{Job: new(Job)},
		agenda:  make(agenda, 1),
		early:   []*earlyRun{sender: {ended: true}, operator: {ended: true}, failures: nil},
	}
	l.agenda.add(failures)
	if got := slices.Collect(l.ready); !slices.Equal(got, []int{failures}) {
		t.Errorf("before the sender's turn, these exchanges are ready: %v", got)
	}
	l.current.Number = sender
	l.early[sender] = nil
	if got := slices.Collect(l.ready); len(got) > 0 {
		t.Errorf("in the sender's turn, these exchanges are ready: %v", got)
	}
}

// An exchange with spilled input spills the rest of it. If it closes windows, the batch reads the keys of that input in
// the exchange's turn, so an early run would race with the batch.
func TestLookaheadClosesNoWindowsOnSpilledInput(t *testing.T) {
	const sender, windows = 1, 2
	for _, c := range []struct {
		name            string
		emit            plan.Emit
		spills, isEarly bool // whether the input spills, and whether it comes from an early run
		ready           []int
	}{
		{name: "in memory", emit: plan.EmitCloses, ready: []int{windows}},
		{name: "spilled by a source", emit: plan.EmitCloses, spills: true},
		{name: "spilled by an early run", emit: plan.EmitCloses, spills: true, isEarly: true},
		{name: "without closing", spills: true, ready: []int{windows}},
	} {
		t.Run(c.name, func(t *testing.T) {
			exchanges := []*plan.Exchange{{}, {}, {Kind: &plan.Fold{State: &plan.State{Emit: c.emit}}}}
			plan.Chain(exchanges, sender, windows, new(plan.Upstream))
			program := &Program{plan: &plan.Plan{Computation: plan.Computation{Exchanges: exchanges}}}
			l := &lookahead{
				Stages:  &Stages{Program: program},
				current: Step{Job: new(Job)},
				agenda:  make(agenda, 1),
				early:   []*earlyRun{sender: {ended: true}, windows: nil},
			}
			l.agenda.add(windows)
			input := []Task{taskWithDelta(t, windows, c.spills), taskWithDelta(t, windows, false)}
			if c.isEarly {
				l.early[sender].tasks = input
			} else {
				l.current.Tasks = input
			}
			if got := slices.Collect(l.ready); !slices.Equal(got, c.ready) {
				t.Errorf("these exchanges are ready: %v, want %v", got, c.ready)
			}
		})
	}
}

// taskWithDelta returns a task that has one delta for an exchange.
func taskWithDelta(t *testing.T, to int, spilled bool) Task {
	deltas := new(plan.Deltas)
	deltas.Reset(1)
	if err := deltas.Add([]byte("key"), []byte("value")); err != nil {
		t.Fatal(err)
	}
	if spilled {
		deltas.Spill(newTestSpace(t), false)
	}
	deltas.Finish()
	task := Task{TaskOutput: new(exchange.TaskOutput)}
	task.Deltas = append(task.Deltas, plan.DeltasFor{To: to, Deltas: deltas})
	return task
}
