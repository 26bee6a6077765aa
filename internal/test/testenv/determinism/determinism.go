// Package determinism is enginetest.Deterministic with a short version, for this module's operator tests.
package determinism

import (
	"runtime"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// crashShares is the number of shares of the crash points. It is prime, so that a share has different steps of a commit.
const crashShares = 5

// sampled is a test that tries one share of the crash points.
type sampled struct{ *testing.T }

var _ scripted.TestWithOptions = sampled{}

// VerifyOptions skips the other shares. Only a full run starts a child process.
func (t sampled) VerifyOptions() scripted.Options {
	chosen := testenv.Share(t, crashShares)
	return scripted.Options{InProcess: !testenv.Full(), SkipCrash: func(n int) bool { return !chosen(n) }}
}

// Check calls enginetest.Deterministic. Only a full run recovers from all of the roughly one hundred crash points.
// With -short, as in the race run, it only compares the digests of two runs, on 1 and on 16 procs.
func Check(t *testing.T, build func() *engine.Pipeline, in ...enginetest.Input) {
	t.Helper()
	if !testing.Short() {
		enginetest.Deterministic(sampled{t}, build, in...)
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
