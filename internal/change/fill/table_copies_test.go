package fill

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// appendingTables plans tables in which each record appends an x to the row whose key it is.
type appendingTables struct{ plan.FillPlanner }

func (appendingTables) Tables(sources []string) *plan.Plan {
	p := new(plan.Plan)
	for slot, name := range sources {
		rows := &plan.State{Schema: state.Schema{Name: name, Kind: "opaque"}}
		rows.Update = func(dst, old, delta []byte) ([]byte, bool, error) { return slices.Concat(dst, old, delta), true, nil }
		p.Exchanges = append(p.Exchanges, &plan.Exchange{Name: name, Kind: &plan.Fold{State: rows}})
		p.Sources = append(p.Sources, &plan.Source{ID: name, NewTask: func() plan.Task { return &appendingTask{slot: slot} }})
	}
	return p
}

type appendingTask struct {
	countingTask
	slot int
}

func (a *appendingTask) Process(c *batch.Chunk) error {
	for _, r := range c.Records {
		if string(r.Value) != strconv.FormatInt(r.Offset, 10) {
			return errors.New("a record has the wrong offset")
		}
		if err := a.tc.Out[a.slot].Add(r.Value, []byte("x")); err != nil {
			return err
		}
	}
	return nil
}

// numbers passes on a record for each number in a range.
func numbers(from, to int, yield func(*batch.Chunk) error) error {
	for n := from; n < to; n++ {
		if err := yield(&batch.Chunk{Records: []batch.Record{{Value: []byte(strconv.Itoa(n))}}}); err != nil {
			return err
		}
	}
	return nil
}

const (
	largeTable   = 1000     // records
	claimedBytes = 64 << 10 // for each record
)

// loadTables loads two tables of a number of records, changes both, and returns the number of batches in the load. The
// first read of the second copy ends with the result of last.
func (w *loadWorld) loadTables(copied int, last func(context.Context) error) batch.Txid {
	all := copied + 10
	ctx, env, names := w.t.Context(), w.step.feeder.env, []string{"a", "b"}
	env.Memory.Records = largeTable // a piece has a fraction of them
	tables, err := NewTables(ctx, env, &plan.Plan{Name: "p", FillPlanner: appendingTables{}}, names)
	w.must(err)
	defer func() { w.must(tables.Close()) }()

	reads := 0
	read := func(ctx context.Context, yield func(*batch.Chunk) error) error {
		reads++
		if err := numbers(0, copied, yield); err != nil || reads != 2 {
			return err
		}
		return last(ctx)
	}
	var copies []TableCopy
	for _, name := range names {
		copies = append(copies, TableCopy{Source: name, Records: int64(copied), Bytes: int64(copied) * claimedBytes, Read: read})
	}
	w.must(tables.Load(ctx, copies))
	_, batches := tables.Store().Ledger()
	for _, name := range names {
		w.must(tables.Apply(ctx, func(take TakeRecords) error {
			return numbers(copied, all, func(c *batch.Chunk) error { return take(name, c) })
		}))
	}

	snap, err := tables.Store().Snapshot()
	w.must(err)
	defer func() { w.must(snap.Close()) }()
	for _, name := range names {
		for n := range all {
			if row, _, err := snap.Get(ctx, name, []byte(strconv.Itoa(n))); string(row) != "x" {
				w.t.Fatalf("row %d of table %s is %q: %v", n, name, row, err)
			}
		}
	}
	return batches
}

func succeed(context.Context) error { return nil }

func TestALargeTableIsOneBatchAndSmallOnesShareOne(t *testing.T) {
	for records, want := range map[int]batch.Txid{largeTable: 2, 10: 1} {
		w := newLoadWorld(t)
		if batches := w.loadTables(records, succeed); batches != want || w.warnings > 0 {
			t.Errorf("two tables of %d records have taken %d batches, with %d warnings", records, batches, w.warnings)
		}
	}
}

func TestTheLoadOfATableDoesNotBeginWithoutRoom(t *testing.T) {
	w := newLoadWorld(t)
	w.free.Store(3 * largeTable * claimedBytes)
	if batches := w.loadTables(largeTable, succeed); batches <= 2 || w.warnings != 2 {
		t.Errorf("there are %d batches and %d warnings", batches, w.warnings)
	}
}

func TestATableThatDoesNotFitIsStoredInPieces(t *testing.T) {
	for _, code := range []batch.Code{batch.CodeBatchTooLarge, batch.CodeStoreFull, ""} {
		w := newLoadWorld(t)
		batches := w.loadTables(largeTable, func(ctx context.Context) error {
			if code != "" {
				return batch.NewError(batch.Permanent, code, "process", errors.New("no room"), "")
			}
			w.free.Store(1 << 38)
			<-ctx.Done()
			return context.Cause(ctx)
		})
		if batches <= 2 || w.warnings != 1 {
			t.Errorf("%q: there are %d batches and %d warnings", code, batches, w.warnings)
		}
	}
}
