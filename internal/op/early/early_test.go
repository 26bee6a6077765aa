package early

import (
	"bytes"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// echoState has a row for every key, whose cells are that key.
type echoState struct{ state.Reader }

func (echoState) Get(_ context.Context, key []byte) ([]byte, bool, error) { return key, true, nil }

// storedKey runs an operator on one key.
type storedKey struct {
	op    Operator
	val   []byte
	index indextest.Store
}

func (k *storedKey) run(t *testing.T, now int64, deltas [][]byte) (emitted []string) {
	t.Helper()
	c := &plan.KeyContext{
		Now: now, Index: k.index.Index(),
		State: func(string) state.Reader { return echoState{} },
		Emit:  func(row []byte) error { emitted = append(emitted, string(row)); return nil },
	}
	c.Index.Select(0, []byte("k"))
	val, keep, err := k.op.Key(c, []byte("k"), k.val, deltas)
	if err != nil || c.Index.Err() != nil {
		t.Fatal(err, c.Index.Err())
	}
	k.index.Commit(c.Index.Writes())
	k.val = nil
	if keep {
		k.val = bytes.Clone(val)
	}
	return emitted
}

func randomRow(rng *rand.Rand, first int64) []byte {
	start := first + rng.Int64N(400)
	r := keyedwindow.Row{Kind: keyedwindow.Update, Timing: window.Early, Start: start, End: start + 1 + rng.Int64N(3)}
	if rng.IntN(40) == 0 {
		r.End += 30
	}
	switch rng.IntN(20) {
	case 0:
		r.Kind = keyedwindow.Final
	case 1:
		r.Timing = window.OnTime
	case 2, 3, 4, 5, 6, 7:
		r.Kind = keyedwindow.Merged
	}
	return keyedwindow.AppendRow(nil, r)
}

// The order matters too, because the digests of sinks cover it.
func TestIndexedChangesAreEmittedAsListedOnes(t *testing.T) {
	for seed := range uint64(21) {
		rng := rand.New(rand.NewPCG(seed, 1))
		first := [...]int64{0, -200, math.MinInt64}[seed%3]
		listed := storedKey{op: Operator{Interval: 15, sessions: true, inOneValue: true}}
		indexed := storedKey{op: Operator{Interval: 15, sessions: true}}
		mostRows := 0
		for now := range int64(100) {
			var deltas [][]byte
			for n := rng.IntN(60); n > 0 && now < 60; n-- {
				deltas = append(deltas, randomRow(rng, first))
			}
			if got, want := indexed.run(t, now, deltas), listed.run(t, now, deltas); !slices.Equal(got, want) {
				t.Fatalf("seed %d, batch %d: got %q, want %q", seed, now, got, want)
			}
			mostRows = max(mostRows, indexed.index.Len())
		}
		if mostRows == 0 || indexed.index.Len() > 0 || indexed.val != nil {
			t.Errorf("seed %d: the index had up to %d rows, and %d rows and %x are left", seed, mostRows, indexed.index.Len(), indexed.val)
		}
	}
}

// Each session is held back, and every tenth is on time a little later.
func TestABatchDoesNotReadAllHeldChanges(t *testing.T) {
	optest.CheckProportional(t, &Operator{Interval: 1e9, sessions: true}, func(at int64) []byte {
		r := keyedwindow.Row{Kind: keyedwindow.Update, Timing: window.Early, Start: at, End: at + 1}
		if at%20 == 0 {
			r = keyedwindow.Row{Kind: keyedwindow.Update, Timing: window.OnTime, Start: at - 402, End: at - 401}
		}
		return keyedwindow.AppendRow(nil, r)
	})
}
