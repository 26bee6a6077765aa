package replica

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func (d *database) changes(most int) (all []rowchange.Change) {
	for range d.IntN(most) {
		all = append(all, d.change())
	}
	return all
}

func (d *database) copied() []rowchange.Change {
	all := []rowchange.Change{{Op: rowchange.Load}}
	for _, row := range d.rows {
		all = append(all, set(row))
	}
	return all
}

// compare returns the changes that make the stored rows equal to the result of some others.
func (s *store) compare(changes []rowchange.Change) (repairs []rowchange.Change, equal int) {
	c := s.source.Received.NewComparison(spilltest.Space(s.t, 2<<10), testShards)
	for _, change := range changes {
		s.check(c.Add(change.Append(nil)))
	}
	scan := func(shard int, yield func(key, row []byte) error) error {
		for _, key := range slices.Sorted(maps.Keys(s.rows)) {
			if state.ShardOf([]byte(key), testShards) == shard {
				s.check(yield([]byte(key), s.rows[key]))
			}
		}
		return nil
	}
	n, err := c.Compare(scan, func(d plan.RowDifference) error {
		repairs = append(repairs, rowchange.Change{})
		return repairs[len(repairs)-1].Decode(slices.Clone(d.Repair), 3)
	})
	s.check(err)
	return repairs, int(n)
}

func TestComparisonFindsExactlyTheDifferences(t *testing.T) {
	for _, keyed := range []bool{true, false} {
		s, db := newStore(t, testTable(keyed)), database{Rand: rand.New(rand.NewPCG(3, 4)), keyed: keyed}
		for range 500 {
			before := slices.Clone(db.rows)
			db.changes(6) // they are missed
			copied := db.copied()
			repairs, equal := s.compare(copied)
			added, gone := len(without(db.rows, before)), len(without(before, db.rows))
			if equal != len(before)-gone || len(repairs) > added+gone {
				t.Fatalf("%d equal rows and %d repairs from %q to %q", equal, len(repairs), before, db.rows)
			}
			later := db.changes(8)
			s.check(s.apply(slices.Concat(repairs, later)...))
			s.has(db.rows...)
			repairs, equal = s.compare(slices.Concat(copied, later))
			if repairs != nil || equal != len(db.rows) {
				t.Fatalf("the copy with its changes has %d of the rows %q, and the repairs %v", equal, db.rows, repairs)
			}
		}
	}
}

func TestASuspensionKeepsTheRows(t *testing.T) {
	s := newStore(t, testTable(true))
	want := receiver.Suspension{Cause: "it is gone", Awaits: receiver.Fix, Remedy: "create it"}
	var suspend rowchange.Change
	s.check(suspend.Decode(SuspendRecord(want), 3))
	get := func(ctx context.Context, _ string, key []byte) ([]byte, bool, error) { return s.load.Get(ctx, key) }
	for _, end := range []rowchange.Op{rowchange.Resume, rowchange.Load} {
		s.check(s.apply(set("1 1 1")))
		s.check(s.apply(suspend))
		s.has("1 1 1")
		if got, err := SuspensionOf(t.Context(), get, s.source.Received); got == nil || *got != want {
			t.Errorf("the suspension is %v (%v)", got, err)
		}
		s.check(s.apply(rowchange.Change{Op: end}))
		if got, err := SuspensionOf(t.Context(), get, s.source.Received); got != nil || err != nil {
			t.Errorf("after %c the suspension is %v (%v)", end, got, err)
		}
	}
}
