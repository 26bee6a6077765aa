package run

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/state"
)

// watchEmptyStore returns a watcher that has room for two keys of the size that publishKey writes.
func watchEmptyStore(t *testing.T) *Watcher {
	s := &Supervisor{store: newStore(&Config{Plan: &plan.Plan{Name: "p"}, Dir: t.TempDir()}, hclog.NewNullLogger())}
	s.changes = reconcile.New(hclog.NewNullLogger(), false)
	s.version.Store(s.newVersion(&plan.Plan{Name: "p"}))
	if _, err := s.store.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	w, err := s.Watch(WatchOptions{State: "s", MaxBytes: 2500})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		w.Close()
		if err := s.store.detach().Close(); err != nil {
			t.Error(err)
		}
	})
	expectReset(t, w, true)
	return w
}

func publishKey(w *Watcher, txid batch.Txid) {
	w.feed.publish(txid, []*state.WriteSet{{State: "s", Shards: [][]state.Write{{{Key: make([]byte, 1000)}}}}})
}

func expectReset(t *testing.T, w *Watcher, want bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if u, err := w.Next(ctx); err != nil || u.Reset != want {
		t.Fatalf("got %+v, %v; want Reset %t", u, err, want)
	}
}

func TestWatcherThatFallsBehindGetsAReset(t *testing.T) {
	t.Parallel()
	w := watchEmptyStore(t)
	for txid := range batch.Txid(4) {
		publishKey(w, txid+1)
	}
	if w.bytes != 0 || len(w.pending) != 0 {
		t.Errorf("after the overflow it holds %d bytes of %d batches", w.bytes, len(w.pending))
	}
	expectReset(t, w, true)
	publishKey(w, 5)
	publishKey(w, 6)
	expectReset(t, w, false)
}

func TestBusyWatcherStopsWhenItsContextEnds(t *testing.T) {
	t.Parallel()
	w := watchEmptyStore(t)
	publishKey(w, 1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if u, err := w.Next(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %+v, %v", u, err)
	}
}
