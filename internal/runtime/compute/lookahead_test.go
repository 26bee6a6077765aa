package compute

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// funcTask is a stage that calls a function when it begins.
type funcTask func(*plan.TaskContext) error

func (f funcTask) Begin(tc *plan.TaskContext) error { return f(tc) }
func (funcTask) Row(_, _ []byte) error              { return nil }
func (funcTask) End() error                         { return nil }

// beyondTrial is a size that a space of newTestSpace may pin, but not its trials.
const beyondTrial = 6 << 20

func newTestSpace(t *testing.T) *spill.Space {
	limits := spill.Limits{Budget: 8 << 20, Ceiling: 8 << 20}
	pool := spill.NewPool(limits, 2, func() (spill.File, error) { return new(spilltest.File), nil })
	t.Cleanup(pool.Close)
	return pool.NewSpace()
}

func pinBeyondTrial(tc *plan.TaskContext) error {
	account := tc.Space.Account()
	return account.Pin(beyondTrial, &spill.Content{What: "the rows"})
}

// runEarly runs two unrelated exchanges in simulated time, and returns the usage of the second. The first one ends with
// errFirst after a second.
func runEarly(t *testing.T, errFirst error, second funcTask) (usage effort.Usage, err error) {
	first := func(*plan.TaskContext) error {
		time.Sleep(time.Second)
		return errFirst
	}
	pl, source := new(plan.Plan), Task{TaskOutput: new(exchange.TaskOutput)}
	for i, task := range []funcTask{first, second} {
		e := plan.NewExchange(fmt.Sprint(i), nil)
		e.Upstream = new(plan.Upstream)
		e.Next = func() plan.StageTask { return task }
		pl.Exchanges = append(pl.Exchanges, e)
		deltas := new(plan.Deltas)
		deltas.Reset(1)
		if err := deltas.Add([]byte("key"), make([]byte, lookaheadBytes)); err != nil {
			t.Fatal(err)
		}
		deltas.Finish()
		source.Deltas = append(source.Deltas, plan.DeltasFor{To: i, Deltas: deltas})
	}
	var tally effort.Tally
	synctest.Test(t, func(t *testing.T) {
		s := NewStages(Config{Program: NewProgram(pl, 1), Procs: 2, Now: time.Now}, nil)
		j := &Job{Batch: &batch.Batch{Txid: 1}, Space: newTestSpace(t)}
		var prior Past
		prior.Times = new(watermark.Times)
		_, err = s.StateStage(effort.With(t.Context(), &tally), j, prior, SourceOutput{Tasks: []Task{source}, Times: prior.Times})
	})
	return tally.Usage()[1], err
}

func TestEarlyPanicDoesNotHideAnEarlierError(t *testing.T) {
	errFirst := errors.New("first")
	if _, err := runEarly(t, errFirst, func(*plan.TaskContext) error { panic("second") }); !errors.Is(err, errFirst) {
		t.Errorf("the batch ends with %v", err)
	}
}

func TestEarlyRunThatPanicsAfterItsRefusalIsRepeated(t *testing.T) {
	runs := 0
	_, err := runEarly(t, nil, func(tc *plan.TaskContext) error {
		runs++
		if err := pinBeyondTrial(tc); err != nil {
			panic(err)
		}
		return nil
	})
	if err != nil || runs != 2 {
		t.Errorf("%v after %d runs", err, runs)
	}
}

func TestEarlyRunHasTheWholeCeilingInItsTurn(t *testing.T) {
	runs := 0
	_, err := runEarly(t, nil, func(tc *plan.TaskContext) error {
		runs++
		time.Sleep(time.Minute)
		return pinBeyondTrial(tc)
	})
	if err != nil || runs != 1 {
		t.Errorf("%v after %d runs", err, runs)
	}
}

// The guard against runaway views judges by this usage.
func TestOnlyTheRepetitionOfAnEarlyRunCounts(t *testing.T) {
	const rows, bytes = 1000, 5000
	usage, err := runEarly(t, nil, func(tc *plan.TaskContext) error {
		tc.Meter.Examine(rows)
		err := pinBeyondTrial(tc)
		time.Sleep(time.Minute)
		w := tc.Space.NewWriter()
		w.Add(0, spill.Entry{Value: make([]byte, bytes)})
		w.Flush()
		return err
	})
	if err != nil || usage.Examined != rows+1 || usage.Worked != time.Minute || usage.Spilled < bytes {
		t.Errorf("%v after %+v", err, usage)
	}
}

// unusedStore lets a struct embed a Store, which has a method of that name.
type unusedStore = Store

// timerStore has no timers, and adds up the memory that its readers allow for them.
type timerStore struct {
	unusedStore
	allowed int
}

func (s *timerStore) ShortQueueHead(_ context.Context, _ string, _, _, _ []byte, limit int) ([][]byte, []byte, error) {
	s.allowed += limit
	return nil, nil, nil
}

func TestEarlyRunsShareTheMemoryForDueTimers(t *testing.T) {
	store, space := new(timerStore), newTestSpace(t)
	s := NewStages(Config{Program: NewProgram(new(plan.Plan), 1), Procs: 16, Store: func() Store { return store }}, nil)
	for range s.maxEarlyRuns() {
		j := &Job{Space: space.Trial(), early: new(earlyRun)}
		if _, _, err := s.dueTimers(t.Context(), j, Past{}, "state", 0); err != nil {
			t.Fatal(err)
		}
	}
	if store.allowed == 0 || store.allowed > space.Quarter() {
		t.Errorf("they may hold %d bytes", store.allowed)
	}
}

func TestSlotsShareTheMemoryForDueTimers(t *testing.T) {
	const slots = 12
	store, space := new(timerStore), newTestSpace(t)
	s := NewStages(Config{Program: NewProgram(new(plan.Plan), 1), Procs: 2, Slots: slots}, nil)
	for range slots {
		if _, _, err := s.On(store).dueTimers(t.Context(), &Job{Space: space}, Past{}, "state", 0); err != nil {
			t.Fatal(err)
		}
	}
	if store.allowed == 0 || store.allowed > space.Quarter() {
		t.Errorf("they may hold %d bytes", store.allowed)
	}
}
