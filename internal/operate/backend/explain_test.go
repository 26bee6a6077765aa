package backend

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/replay"
)

// checkRemoved checks that the batch in which cy's first window expired has removed that row.
func (w *world) checkRemoved(expiry server.RowChange) {
	w.Helper()
	diff := get[struct{ Rows []server.Cells }](w, "states/minutes/diff?from=%d&to=%d", expiry.Txid-1, expiry.Txid)
	removed := func(row server.Cells) bool {
		got := text(row)
		return strings.HasPrefix(got, "removed 1970-01-01T00:00:00Z ") && strings.Contains(got, " cy "+text(expiry.Before)+" <nil>")
	}
	if !slices.ContainsFunc(diff.Rows, removed) {
		w.Errorf("the expired row is not removed in %s", diff.Rows)
	}
}

// checkTimeouts ends searches for a row of totals that every batch changes.
func (w *world) checkTimeouts(keep bool, id server.RowID, last batch.Txid) {
	w.Helper()
	status, body := w.call("GET states/totals/explain?key=cy&from=2&timeout=1ns")
	w.equal("a search that finds nothing in time: "+string(body),
		[]any{status, strings.Count(string(body), "raise the timeout"), strings.Contains(string(body), "ledger.changes")},
		[]any{http.StatusGatewayTimeout, 1, !keep})
	if !keep {
		return
	}
	dir := filepath.Join(w.TempDir(), "store")
	_, err := w.h.Checkpoint(w.Context(), dir)
	w.check(err)
	db, err := pebblestate.Open(w.Context(), pebblestate.Options{Dir: dir, ReadOnly: true})
	w.check(err)
	defer func() { w.check(db.Close()) }()
	ctx, cancel := context.WithCancel(w.Context())
	defer cancel()
	var found []batch.Txid
	traced, err := replay.Trace(ctx, w.p, replay.Options{Store: db, From: 2}, "totals", id, func(s replay.RowStep) {
		found = append(found, s.Txid)
		if s.Txid == 3 {
			cancel()
		}
	})
	w.equal(fmt.Sprint("a search of ", last, " batches that ends after 3"),
		[]any{found, traced.To, traced.Kept, errors.Is(err, context.Canceled)}, "[[1 2 3] 3 true true]")
}

func TestExplainShowsOnlyTheSourcesOfTheState(t *testing.T) {
	t.Parallel()
	second := func(p *engine.Pipeline) {
		source := gen.New(gen.Config{Partitions: 4, Count: 4, Make: func(_ *batch.Rand, _ int32, _ int64, r *batch.Record) {
			r.Value = []byte("word")
		}})
		words := engine.GroupBy(engine.From(p, "beside", source, codec.String()), func(s string) string { return s }, "word")
		engine.Aggregate(words, "words", agg.Count[string]("n"))
	}
	w := newWorldWith(t, second, 0, time.Hour)
	w.await("both sources are read", func() bool {
		return len(get[server.Page](w, "states/words/rows").Rows) > 0 && len(get[server.Page](w, "states/totals/rows?key=cy").Rows) > 0
	})
	w.pause()
	ledger := get[[]server.LedgerEntry](w, "ledger")
	for source, row := range map[string]string{"in": "totals/explain?key=cy", "beside": "words/explain?key=word"} {
		changes := get[server.Explanation](w, "states/%s&from=1&limit=10000", row).Changes
		w.equal("there are changes", len(changes) > 0, true)
		for _, c := range changes {
			want := slices.DeleteFunc(spans(ledger[c.Txid-1].Ranges), func(s string) bool { return !strings.HasPrefix(s, source+"/") })
			w.equal(row, spans(c.Ranges), want)
		}
	}
}

// watchedCopier notes how the copy of a store has ended.
type watchedCopier struct {
	datadir.Checkpointer
	isComplete bool
}

func (c *watchedCopier) Checkpoint(ctx context.Context, dir string) (batch.Txid, error) {
	txid, err := c.Checkpointer.Checkpoint(ctx, dir)
	c.isComplete = err == nil
	return txid, err
}

func TestTheTimeLimitOfADiffBeginsAfterTheCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 40, time.Hour)
	target, err := datadir.NewTarget(w.p, filepath.Dir(w.h.Dir()))
	w.check(err)
	copier := &watchedCopier{Checkpointer: w.h}
	target.Live = copier
	err = datadir.Diff(t.Context(), target, datadir.DiffOptions{State: "totals", From: 1, Timeout: time.Nanosecond}, nil)
	w.equal("the copy is complete, and the error's code", []any{copier.isComplete, batch.CodeOf(err)}, []any{true, batch.CodeTimeout})
}
