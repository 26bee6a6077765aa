package monitor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/plan"
)

type noDisk struct{}

func (noDisk) Written() int64 { return 0 }

func TestAViewIsChargedOnlyWithItsOwnRows(t *testing.T) {
	p := new(plan.Plan)
	p.Exchanges = []*plan.Exchange{{Name: "orders", Next: func() plan.StageTask { return nil }}}
	outline := &plan.Outline{
		File:      "shop.sql",
		Relations: []*plan.Relation{{Name: "orders", Kind: plan.KindTable, Line: 2, Stored: true}},
		Internals: []*plan.Internal{{Name: "orders", Serves: []string{"orders"}}},
	}
	var progress Progress
	for range 2 { // the slots of a cluster
		var tally effort.Tally
		var m effort.Meter
		err := m.Run(effort.With(t.Context(), &tally), 0, noDisk{}, func() error {
			m.Expand("view tags", 5000) // the longest list, but not the most rows
			for range 1000 {
				m.Expand("view items", 9)
				m.Expand("view notes", 6)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		progress = progress.Add(tally.Usage())
	}
	u := progress.Busiest()
	u.Worked = 10 * time.Second
	const want = "writing table orders (shop.sql:2) has taken 10s, examined 40,000 rows and emitted 0, " +
		"including the filters and expressions of all that reads it; " +
		"18,000 of the examined rows come from lists in view items"
	if got := Summarize(p, outline, u); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAQuickBatchEndsTheRecordOfAnEarlierPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		slow, quick := &Work{Plan: new(plan.Plan), Txid: 1}, &Work{Plan: new(plan.Plan), Txid: 2}
		m.Begin(t.Context(), slow)
		time.Sleep(minKept)
		m.End(slow)
		if m.Longest(1, 0) != slow {
			t.Fatal("the slow batch is not kept")
		}
		m.Begin(t.Context(), quick)
		m.End(quick)
		if m.Longest(1, 0) != nil {
			t.Error("the batch of the earlier plan is still kept")
		}
	})
}
