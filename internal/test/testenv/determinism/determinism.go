// Package determinism is enginetest.Deterministic with a short version, for this module's operator tests.
package determinism

import (
	"runtime"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// Check calls enginetest.Deterministic, which opens a store about a hundred times to recover from every crash point.
// With -short, as in the race run, it only compares the digests of two runs, on 1 and on 16 procs.
func Check(t *testing.T, build func() *engine.Pipeline, in ...enginetest.Input) {
	t.Helper()
	if !testing.Short() {
		enginetest.Deterministic(t, build, in...)
		return
	}
	digests := func(procs int) (chain []uint64) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(procs))
		for _, e := range enginetest.Run(t, build(), in...).Entries {
			chain = append(chain, e.Chain)
		}
		return chain
	}
	if want, got := digests(1), digests(16); !slices.Equal(got, want) {
		t.Errorf("digests on 16 procs: %x, on 1: %x", got, want)
	}
}
