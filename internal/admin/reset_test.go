package admin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

func TestResetAppliesOnlyToTheStoreItWasPlannedFor(t *testing.T) {
	ctx, root := t.Context(), t.TempDir()
	in := filepath.Join(root, "in.txt")
	if err := os.WriteFile(in, []byte("a\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := engine.New("words")
	words := engine.From(p, "in", file.Paths(in), codec.String())
	engine.Aggregate(engine.GroupBy(words, func(w string) string { return w }, "word"), "counts", agg.Count[string]("n"))
	if err := engine.Run(ctx, p, engine.Options{DataDir: root, UntilCaughtUp: true}); err != nil {
		t.Fatal(err)
	}
	target, err := NewTarget(p, root)
	if err != nil {
		t.Fatal(err)
	}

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
