package lifecycle_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// The simulation plays the executor, the inbox, a database and the destinations. It sends events in any order, with a crash
// after any of them, and checks four promises against its own records:
//
//  1. Nothing is readable or delivered while something beneath it is incomplete.
//  2. A fault affects only what depends on it.
//  3. The same cause has the same effect, whatever came before.
//  4. Once the causes are gone, everything becomes current without a command.

const (
	addedFile    = "file" // a table that an edit has added
	addedRecords = 4
	omittedSink  = "omitted" // the plan lacks it, and it is tied to the first sink
)

var databaseTables = []string{"a", "b", "c"}

// simRecord is a record in the log of a table, with the suspension that the table has after it.
type simRecord struct {
	marks bool
	after *receiver.Suspension
}

type simBatch struct {
	lifecycle.Batch
	ends    map[string]int64
	failing map[string]bool // the sinks whose queries fail after it
}

type simWorld struct {
	t   *testing.T
	rnd *rand.Rand
	now time.Time

	declared  []lifecycle.Sink
	group     map[string]int
	essential string

	// These survive a crash.
	logs             map[string][]simRecord
	head             simBatch
	refuses, failing map[string]bool // by sink; refuses also has addedFile
	lacking          lifecycle.Lacking

	sinks     lifecycle.Sinks
	tables    lifecycle.Tables
	flying    []simBatch
	rehearsed []string
	refusedAt map[string]time.Time // since the last success
	foreseen  map[string]batch.Txid
	postponed bool
}

func newSimWorld(t *testing.T, seed uint64) *simWorld {
	w := &simWorld{
		t: t, rnd: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1, 0),
		group: map[string]int{}, logs: map[string][]simRecord{}, head: simBatch{ends: map[string]int64{}},
		refuses: map[string]bool{}, failing: map[string]bool{},
	}
	all := append([]string{addedFile}, databaseTables...)
	w.essential = all[w.rnd.IntN(len(all))]
	for i := range 5 {
		s := lifecycle.Sink{Name: fmt.Sprint("s", i), Tables: []string{all[w.rnd.IntN(len(all))], all[w.rnd.IntN(len(all))]}}
		w.group[s.Name] = i
		if i > 0 && w.rnd.IntN(3) == 0 {
			previous := &w.declared[i-1]
			previous.Ties = append(previous.Ties, s.Name)
			s.Ties = []string{previous.Name}
			w.group[s.Name] = w.group[previous.Name]
		}
		w.declared = append(w.declared, s)
	}
	w.declared[0].Ties = append(w.declared[0].Ties, omittedSink)
	w.crash()
	return w
}

func (w *simWorld) require(ok bool, format string, args ...any) {
	if !ok {
		w.t.Helper()
		w.t.Fatalf(format, args...)
	}
}

func (w *simWorld) step(ev lifecycle.Event) (actions []lifecycle.Action) {
	w.sinks, actions = w.sinks.Step(ev)
	return actions
}

func (w *simWorld) suspension(table string, offset int64) *receiver.Suspension {
	if offset == 0 {
		return nil
	}
	return w.logs[table][offset-1].after
}

func (w *simWorld) isIncomplete(table string, b simBatch) bool {
	if table == addedFile {
		return b.ends[table] < addedRecords
	}
	return b.ends[table] == 0 || w.suspension(table, b.ends[table]) != nil
}

// stored returns the machine of a table as a start makes it.
func (w *simWorld) stored(name string) *lifecycle.Table {
	committed := w.head.ends[name]
	t := &lifecycle.Table{Name: name, Essential: name == w.essential, Committed: committed, Stored: w.suspension(name, committed)}
	for i, r := range w.logs[name][committed:] {
		if r.marks {
			t.Log(lifecycle.Mark{Offset: committed + int64(i), Suspension: r.after})
		}
	}
	t.EndTransaction(int64(len(w.logs[name])))
	return t
}

func (w *simWorld) crash() {
	w.sinks = lifecycle.Sinks{All: w.declared, Trials: lifecycle.EveryBatch}
	w.step(lifecycle.Planned{Txid: w.head.Txid, Held: w.head.Held})
	w.step(w.lacking)
	w.tables = lifecycle.Tables{}
	for _, name := range databaseTables {
		w.tables.All = append(w.tables.All, w.stored(name))
	}
	w.flying = nil
	w.rehearsed = nil
	w.refusedAt = map[string]time.Time{}
	w.foreseen = map[string]batch.Txid{}
	w.postponed = false
}

func (w *simWorld) receive(t *lifecycle.Table, r simRecord) {
	if r.marks {
		t.Log(lifecycle.Mark{Offset: t.Whole, Suspension: r.after})
	}
	w.logs[t.Name] = append(w.logs[t.Name], r)
	t.EndTransaction(t.Whole + 1)
}

func (w *simWorld) suspend(t *lifecycle.Table, awaits receiver.Repair) {
	if s := (receiver.Suspension{Awaits: awaits}); t.MustLog(s) {
		w.receive(t, simRecord{marks: true, after: &s})
	}
	w.require(w.suspension(t.Name, t.Whole).Awaits == awaits, "3: the log of %s lacks a suspension", t.Name)
}

func (w *simWorld) copyTable(t *lifecycle.Table) {
	if t.NeedsResync() || t.State().Load == lifecycle.Copying {
		s := w.suspension(t.Name, t.Whole)
		w.require(s == nil || s.Awaits == receiver.Resync, "1: %s is copied although it has a fault", t.Name)
		w.receive(t, simRecord{marks: true})
	}
}

// plan starts a batch if there is a reason for one.
func (w *simWorld) plan() {
	w.step(lifecycle.Tick{Now: w.now})
	if w.tables.Blocked() || !w.tables.Reached(lifecycle.Copied) {
		return
	}
	last := w.head
	if len(w.flying) > 0 {
		last = w.flying[len(w.flying)-1]
	}
	b := simBatch{ends: maps.Clone(last.ends), failing: maps.Clone(w.failing)}
	found := map[string]lifecycle.Cause{}
	for _, t := range w.tables.All {
		b.ends[t.Name] = t.Whole
		if t.At(t.Whole) != nil {
			found[t.Name] = lifecycle.Cause{Kind: lifecycle.TableSuspended, Subject: t.Name}
		}
	}
	var added []string
	if w.isIncomplete(addedFile, b) && !w.sinks.IsPaused(addedFile) {
		b.ends[addedFile]++
		added = []string{addedFile}
	}
	if w.isIncomplete(addedFile, b) {
		found[addedFile] = lifecycle.Cause{Kind: lifecycle.TableAdded, Subject: addedFile}
	}
	for name, fails := range w.head.failing {
		if fails {
			found[name] = lifecycle.Cause{Kind: lifecycle.QueryFails}
		}
	}
	w.step(lifecycle.Planning{Head: w.head.Txid, Found: found})
	b.Batch = w.sinks.Batch(last.Txid+1, w.sinks.Held(), added)
	w.checkHolds(b)
	hasData := !maps.Equal(b.ends, last.ends) || !maps.Equal(b.failing, last.failing)
	// A sink that has refused a row may have no net changes left, and then has no timer.
	hasTimer := func(sink string) bool { return !w.sinks.IsHeld(sink) && w.refusedAt[sink].IsZero() }
	if hasData || len(w.flying) == 0 && (w.sinks.NeedsBatch(b.Txid) || slices.ContainsFunc(last.Held, hasTimer)) {
		w.step(lifecycle.Planned(b.Batch))
		w.flying = append(w.flying, b)
	}
}

func (w *simWorld) checkHolds(b simBatch) {
	must, may := map[int]bool{}, map[int]bool{}
	for _, s := range w.declared {
		incomplete := slices.ContainsFunc(s.Tables, func(table string) bool { return w.isIncomplete(table, b) })
		fails := w.head.failing[s.Name] || w.foreseen[s.Name] > w.head.Txid
		sinceRefusal := w.now.Sub(w.refusedAt[s.Name])
		lacksView := w.lacking[s.Name] != "" || w.lacking[omittedSink] != "" && slices.Contains(s.Ties, omittedSink)
		if incomplete || fails || lacksView || slices.Contains(w.rehearsed, s.Name) || sinceRefusal < 2*time.Second {
			must[w.group[s.Name]] = true
		}
		if sinceRefusal < 5*time.Minute {
			may[w.group[s.Name]] = true
		}
	}
	w.require(!slices.Contains(b.Held, omittedSink), "the batch names a sink that its plan lacks")
	for name, group := range w.group {
		held := slices.Contains(b.Held, name)
		w.require(held || !must[group], "3: %s has a cause, and is not held", name)
		w.require(!held || must[group] || may[group], "2: %s is held, because %s", name, w.sinks.Why(name))
		w.require(!held || w.sinks.Why(name).String() != "", "the status does not say why %s is held", name)
	}
}

func (w *simWorld) drop() {
	w.step(lifecycle.Dropped{Txid: w.head.Txid + 1})
	w.flying = nil
}

func (w *simWorld) refuse(b simBatch, sink, culprit string) {
	w.require(b.OnTrial() && w.sinks.CanAvoid(b.Batch, sink, lifecycle.OfRows), "3: a row of %s ends the run", culprit)
	actions := w.step(lifecycle.Failed{Batch: b.Batch, Sink: sink, Now: w.now})
	w.require(len(actions) == 1 && actions[0].Name == culprit, "2: a row of %s leads to %v", culprit, actions)
	w.refusedAt[culprit] = w.now
	w.drop()
}

// finish commits or drops the oldest batch.
func (w *simWorld) finish() {
	if len(w.flying) == 0 {
		return
	}
	b := w.flying[0]
	if w.refuses[addedFile] && b.ends[addedFile] > w.head.ends[addedFile] {
		w.refuse(b, "", addedFile)
		return
	}
	written := slices.DeleteFunc(slices.Clone(w.declared), func(s lifecycle.Sink) bool { return slices.Contains(b.Held, s.Name) })
	for _, s := range written {
		if b.failing[s.Name] {
			w.step(lifecycle.Foreseen{Txid: b.Txid, Sink: s.Name})
			w.foreseen[s.Name] = b.Txid
			w.drop()
			return
		}
		if w.refuses[s.Name] {
			w.refuse(b, s.Name, s.Name)
			return
		}
	}
	for _, s := range written {
		for _, table := range s.Tables {
			w.require(!w.isIncomplete(table, b), "1: %s gets rows while %s is incomplete", s.Name, table)
		}
		delete(w.refusedAt, s.Name)
	}
	w.head = b
	w.flying = w.flying[1:]
	w.step(lifecycle.Committed(b.Batch))
	for _, t := range w.tables.All {
		t.Commit(b.ends[t.Name])
	}
	w.tables.Committed()
	w.postponed = w.postponed && w.tables.Blocked()
}

// failOnMixedRows lets a query fail on rows that the database has never had together, if the oldest batch can have such.
func (w *simWorld) failOnMixedRows() {
	if len(w.flying) == 0 {
		return
	}
	ends, mixes := map[*lifecycle.Table]int64{}, false
	for _, t := range w.tables.All {
		if end := w.flying[0].ends[t.Name]; end > t.Committed {
			ends[t] = end
		}
		mixes = mixes || w.isIncomplete(t.Name, w.flying[0])
	}
	if mixes {
		w.require(w.tables.Failed(ends, errors.New("division by zero")), "2: a suspension ends the run")
		w.postponed = true
		w.flying = nil
	}
}

func (w *simWorld) checkTables() {
	for _, t := range w.tables.All {
		s := t.State()
		current := s.Load == lifecycle.Loaded && s.Suspension == nil
		incomplete, suspended := w.isIncomplete(t.Name, w.head), w.suspension(t.Name, t.Whole) != nil
		w.require(!current || !incomplete, "1: %s is incomplete, and counts as current", t.Name)
		w.require(current || incomplete || suspended, "2: %s is %+v without a cause", t.Name, s)
		w.require(s == w.stored(t.Name).State(), "3: a restart would change the state of %s", t.Name)
		mayBlock := suspended && (t.Name == w.essential || w.postponed)
		mustBlock := mayBlock && w.suspension(t.Name, t.Committed) != nil
		w.require(mayBlock || !w.tables.Blocks(t), "2: %s blocks the batches", t.Name)
		w.require(!mustBlock || w.tables.Blocks(t), "1: %s does not block the batches", t.Name)
	}
}

func (w *simWorld) rehearse(sinks ...string) {
	w.rehearsed = sinks
	w.step(lifecycle.Rehearsing(sinks))
}

func (w *simWorld) dropViewsOf(sinks ...string) {
	w.lacking = lifecycle.Lacking{}
	for _, name := range sinks {
		w.lacking[name] = "its view has gone"
	}
	w.step(w.lacking)
}

func (w *simWorld) disturb() {
	table := w.tables.All[w.rnd.IntN(len(w.tables.All))]
	sink := w.declared[w.rnd.IntN(len(w.declared))].Name
	begins := w.rnd.IntN(3) == 0
	switch w.rnd.IntN(25) {
	case 0:
		w.crash()
	case 1:
		w.refuses[sink] = begins
	case 2:
		w.refuses[addedFile] = begins
	case 3:
		w.failing[sink] = begins
	case 4:
		w.suspend(table, []receiver.Repair{receiver.Fix, receiver.Adjustment, receiver.Resync}[min(w.rnd.IntN(8), 2)])
	case 5: // a transaction is rolled back
		table.Log(lifecycle.Mark{Offset: table.Whole})
		table.EndTransaction(table.Whole)
	case 6:
		w.rehearse([]string{sink}[:w.rnd.IntN(2)]...)
	case 7:
		w.failOnMixedRows()
	case 8: // a transient failure
		w.flying = w.flying[:w.rnd.IntN(len(w.flying)+1)]
	case 9:
		w.now = w.now.Add(time.Second << w.rnd.IntN(10))
	case 10, 11:
		w.receive(table, simRecord{after: w.suspension(table.Name, table.Whole)})
	case 12, 13, 14:
		w.copyTable(table)
	case 15, 16, 17, 18:
		w.plan()
	case 19:
		w.dropViewsOf([]string{omittedSink, sink}[:w.rnd.IntN(3)]...)
	default:
		w.finish()
	}
}

// heal removes all causes. Time then passes only as far as the machine asks.
func (w *simWorld) heal() {
	clear(w.refuses)
	clear(w.failing)
	w.rehearse()
	w.dropViewsOf()
	for _, t := range w.tables.All {
		if w.suspension(t.Name, t.Whole) != nil {
			w.suspend(t, receiver.Resync)
		}
		w.copyTable(t)
	}
	for range 30 + len(w.flying) {
		w.finish()
		w.plan()
		if retry := w.sinks.NextRetry(); len(w.flying) == 0 && !retry.IsZero() {
			w.now = retry
		}
	}
	w.checkTables()
	w.require(len(w.flying)+len(w.head.Held) == 0, "4: %d batches are in flight, and %v are held", len(w.flying), w.head.Held)
	for _, s := range w.declared {
		cause := w.sinks.Why(s.Name, addedFile)
		w.require(cause.Kind == lifecycle.None, "4: the status of %s says that %s", s.Name, cause)
	}
	for _, t := range w.tables.All {
		w.require(t.Committed == t.Whole && t.State().Suspension == nil, "4: %s is not current", t.Name)
	}
}

func TestSimulationOfTablesAndSinks(t *testing.T) {
	t.Parallel()
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newSimWorld(t, seed)
			for range 4 {
				for range 150 {
					w.disturb()
					w.checkTables()
				}
				w.heal()
			}
		})
	}
}

func TestWhichBatchesAreOnTrial(t *testing.T) {
	t.Parallel()
	for trials, want := range map[lifecycle.Trials][]bool{ // before a hold, in its correction, and afterwards
		lifecycle.AfterChanges: {false, true, false},
		lifecycle.EveryBatch:   {true, true, true},
		lifecycle.NoBatch:      {false, false, false},
	} {
		m := lifecycle.Sinks{All: []lifecycle.Sink{{Name: "s"}}, Trials: trials}
		var got []bool
		for i, held := range [][]string{nil, {"s"}, nil, nil} {
			b := m.Batch(batch.Txid(i+1), held, nil)
			m, _ = m.Step(lifecycle.Planned(b))
			m, _ = m.Step(lifecycle.Committed(b))
			if held == nil {
				got = append(got, m.CanAvoid(b, "s", lifecycle.OfRows))
				if m.CanAvoid(b, "s", lifecycle.OfRun) || m.CanAvoid(b, "s", lifecycle.OfDestination) != (trials == lifecycle.EveryBatch) {
					t.Errorf("trials %d, txid %d: a fault that is not of the rows has the wrong effect", trials, b.Txid)
				}
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("trials %d: got %v, want %v", trials, got, want)
		}
	}
}
