package enginetest

import (
	"context"
	"errors"
	"os"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/pebblestate"
)

// Handle returns a handle on the states as of r.Txid(), for code that reads from a running pipeline, such as the
// program's own HTTP handler. Readers, views, queries and snapshots work as with [engine.Start].
//
// The handle is ready and caught up, but no further batch ever commits, so a subscription yields only the current rows.
// It contacts no source or sink, and ends with the test. For a result of [Result.At], Handle runs the batches again.
func (r *Result) Handle() *engine.Handle {
	r.t.Helper()
	db := r.db
	if _, last := db.Ledger(); last != r.Txid() {
		db = r.rerun()
	}
	dir, err := os.MkdirTemp("", "enginetest")
	if err != nil {
		r.t.Fatal(err)
	}
	h, err := r.pipeline.Inspect(context.Background(), db, dir)
	if err != nil {
		r.t.Fatal(errors.Join(err, os.RemoveAll(dir)))
	}
	r.t.Cleanup(func() {
		h.Drain()
		if err := errors.Join(h.Wait(), os.RemoveAll(dir)); err != nil {
			r.t.Error(err)
		}
	})
	return h
}

// rerun returns a store whose last batch is r.Txid(). Calls get the answers of the first run.
func (r *Result) rerun() *pebblestate.DB {
	r.t.Helper()
	db, err := scripted.OpenMemory(r.t.Context(), r.plan)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() {
		if err := db.Close(); err != nil {
			r.t.Error(err)
		}
	})
	r.pipeline.Tap().Record(func() { // keeps these values out of the log of a parallel test
		err = r.script.Input().RunUpTo(r.t.Context(), r.script.Plan(r.plan), db, r.Txid())
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return db
}
