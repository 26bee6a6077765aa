package datadir

import (
	"strings"
	"testing"
)

func TestResetAppliesOnlyToTheStoreItWasPlannedFor(t *testing.T) {
	ctx, target := t.Context(), countedWords(t)

	r, err := PlanReset(ctx, target, ResetOptions{To: ResetTo{Kind: Earliest}, Timeout: DefaultTimeout})
	if err != nil || len(r.Moves) != 1 || r.Moves[0].To != 0 || r.Moves[0].Again == 0 {
		t.Fatalf("PlanReset = %+v, %v", r, err)
	}
	if e, err := r.Apply(ctx); err != nil || !e.Reset || e.Txid != r.Head.Txid+1 {
		t.Fatalf("Apply = %+v, %v", e, err)
	}
	if _, err := r.Apply(ctx); err == nil || !strings.Contains(err.Error(), "has run meanwhile") {
		t.Errorf("Apply of a stale plan: %v", err)
	}
}
