package run

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func TestMasterNeverYieldsARecordedBatch(t *testing.T) {
	for name, sinks := range map[string][]*plan.Sink{"without sinks": nil, "with delivery by slots": {{BySlots: true}}} {
		t.Run(name, func(t *testing.T) {
			checkYielding(t, &plan.Plan{
				Name:        "p",
				Computation: plan.Computation{Sinks: sinks},
				RunSettings: plan.RunSettings{Cluster: &plan.Cluster{Slots: 1}},
			})
		})
	}
}

func checkYielding(t *testing.T, p *plan.Plan) {
	ctx, s := t.Context(), &Supervisor{cfg: Config{Plan: p, Dir: t.TempDir()}}
	s.store = newStore(&s.cfg, hclog.NewNullLogger())
	if _, err := s.store.open(ctx); err != nil {
		t.Fatal(err)
	}
	db, _ := s.store.current()
	defer db.Close()
	opening := &term{s: s}
	later := time.Now().Add(time.Hour)
	if opening.mayYield(ctx, later) || !opening.mayYield(ctx, time.Time{}) {
		t.Error("a master that cannot open its sources must yield when that is overdue, and no earlier")
	}
	if err := db.Store().Claim(ctx, 1); err != nil {
		t.Fatal(err)
	}
	if err := db.Store().Record(ctx, txstate.Entry{Txid: 1, Attempt: batch.Attempt{Epoch: 1, N: 1}}); err != nil {
		t.Fatal(err)
	}
	if opening.mayYield(ctx, time.Time{}) {
		t.Error("it yields a batch that only its version can finish")
	}
}
