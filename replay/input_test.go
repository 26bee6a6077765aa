package replay_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/replay"
	"github.com/tridentd/tridentd/txstate"
)

// Each record that is left is read once, whether the input begins before the ledger does, or within it, or is all gone.
func TestRefillFromInput(t *testing.T) {
	w := newWorld(t)
	w.run("data")
	db := w.open("data", false)
	if err := db.TrimLedger(t.Context(), 8); err != nil {
		t.Fatal(err)
	}
	for _, start := range []int64{0, 10, lineCount - 10, lineCount} {
		pl, err := w.pipeline().Plan()
		if err != nil {
			t.Fatal(err)
		}
		survey := pl.Sources[0].Survey
		pl.Sources[0].Survey = func(ctx context.Context, env plan.Env, q emitter.SurveyQuery) ([]emitter.Survey, error) {
			all, err := survey(ctx, env, q)
			all[0].Start = start
			return all, err
		}
		var read, left int64
		notes, data := "", fmt.Sprint(start)
		err = replay.Refill(t.Context(), engine.Wrap(pl), replay.Options{
			Store: db, Dir: filepath.Join(w.dir, data, "words"), Begins: func(n int64) { left = n },
			Committed: func(e *txstate.Entry) { read, left = read+e.Counts.Read, left-1 },
		}, replay.Refilling{FromInput: true, Note: func(text string) { notes += text }})
		if err != nil || read != fileCount*lineCount-start || left != 0 || strings.Contains(notes, "are gone") != (start > 0) {
			t.Fatalf("from offset %d: %d records, %d batches left, %v; notes: %s", start, read, left, err, notes)
		}
		if start == 0 && digestOf(t, w.open(data, true)) != digestOf(t, db) {
			t.Error("the whole input makes other states")
		}
	}
}
