package e2e

import (
	"os"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/spec"
)

// Embed starts the file as a Go program would.
func (j *Job) Embed(o engine.Options) (_ *engine.Handle, stop func()) {
	j.T.Helper()
	text, err := os.ReadFile(j.File)
	if err != nil {
		j.T.Fatal(err)
	}
	file, err := spec.Parse("shop.sql", text, spec.Options{})
	if err != nil {
		j.T.Fatal(err)
	}
	o.DataDir = j.Data
	h, err := engine.Start(j.T.Context(), engine.FromSpec(file), o)
	if err != nil {
		j.T.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		h.Drain()
		if err := h.Wait(); err != nil {
			j.T.Error(err)
		}
	})
	j.T.Cleanup(stop)
	return h, stop
}

// WantView checks that a view has one row, and the value of its column n.
func WantView(t *testing.T, h *engine.Handle, view string, want int) {
	t.Helper()
	rows, _, err := engine.ReadView[struct{ N int }](t.Context(), h, view)
	if err != nil || len(rows) != 1 || rows[0].N != want {
		t.Fatalf("view %s has %v, %v; want %d", view, rows, err, want)
	}
}

// WantCaughtUp is like WantView, once the pipeline has caught up.
func WantCaughtUp(t *testing.T, h *engine.Handle, view string, want int) {
	t.Helper()
	if err := h.WaitCaughtUp(t.Context()); err != nil {
		t.Fatal(err)
	}
	WantView(t, h, view, want)
}
