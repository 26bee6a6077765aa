package pebblestate

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
)

func TestPlansAreTrimmedWithTheirEntries(t *testing.T) {
	db := mustOpen(t, testOptions(vfs.NewMem()))
	defer mustClose(t, db)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	setPlan := func(sum uint64) { check(db.SetPlan(t.Context(), Plan{Sum: sum, Definition: []byte("{}")})) }
	setPlan(7) // it never commits
	for i, sum := range []uint64{1, 1, 2, 3, 1, 4} {
		setPlan(sum)
		c := commitOf(batch.Txid(i + 1))
		c.Entry.Plan = sum
		mustCommit(t, db, c)
	}
	setPlan(5)
	recorded := commitOf(7).Entry
	recorded.Plan = 5
	check(db.Store().Claim(t.Context(), recorded.Attempt.Epoch))
	check(db.Store().Record(t.Context(), recorded))
	setPlan(6)

	for _, step := range []struct {
		keepFrom batch.Txid
		want     []uint64
	}{
		{3, []uint64{1, 2, 3, 4, 5, 6}},
		{4, []uint64{1, 3, 4, 5, 6}},
		{6, []uint64{4, 5, 6}},
	} {
		check(db.TrimLedger(t.Context(), step.keepFrom))
		var got []uint64
		for sum := range uint64(8) {
			_, known, err := db.PlanWith(t.Context(), sum)
			check(err)
			if known {
				got = append(got, sum)
			}
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("the ledger from txid %d has the plans %v, want %v", step.keepFrom, got, step.want)
		}
	}
}
