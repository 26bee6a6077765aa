package keyedwindow

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestIndexedSessionsGiveTheSameResults(t *testing.T) {
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 2))
		op := func(inOneValue bool) plan.Operator {
			return &Session{
				Aggregate: lists, Gap: 1 + int64(seed%4), Retention: 2000 * int64(seed%3), SendLate: true,
				Emit: plan.EmitCloses | plan.EmitUpdates | plan.EmitDeletes, inOneValue: inOneValue,
			}
		}
		next := func(now int64) (deltas [][]byte) {
			for i := range rng.IntN(400) {
				d := Delta{Time: now - 50 + rng.Int64N(6000), Cells: []byte{byte(i)}}
				switch rng.IntN(50) {
				case 0:
					d.Length = rng.Int64N(60)
				case 1, 2:
					d.Time = now - rng.Int64N(200)
					d.Origin = new(Origin)
				}
				deltas = append(deltas, AppendDelta(nil, &d))
			}
			return deltas
		}
		if !optest.CompareLayouts(t, op, rng, next) {
			t.Errorf("seed %d: the sessions never moved into the index", seed)
		}
	}
}

func TestABatchDoesNotReadAllOpenSessions(t *testing.T) {
	optest.CheckProportional(t, &Session{Aggregate: lists, Gap: 1}, func(at int64) []byte {
		return AppendDelta(nil, &Delta{Time: 1e9 + at, Cells: []byte("x")})
	})
}

// Each session has three values, and is two sessions until its middle one arrives.
func TestThousandsOfSessionsFormInAnyOrderAndCloseAtOnce(t *testing.T) {
	const sessions = 3 * closingSessions
	var deltas [][]byte
	for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(3 * sessions) {
		deltas = append(deltas, AppendDelta(nil, &Delta{Time: int64(10*(n/3) + 2*(n%3)), Cells: []byte("x")}))
	}
	k := optest.NewKey(t, &Session{Aggregate: lists, Gap: 3, Retention: 1e9, Emit: plan.EmitCloses})
	for part := range slices.Chunk(deltas, sessions) {
		k.Run(0, part)
	}
	var want []string
	for n := range int64(sessions) {
		want = append(want, "emit "+string(AppendRow(nil, Row{Kind: Final, Start: 10 * n, End: 10*n + 7, Cells: []byte("xxx")})))
	}
	if got := k.Run(1e6, nil); !slices.Equal(got, want) {
		t.Errorf("the %d results differ from the %d sessions", len(got), len(want))
	}
}

func BenchmarkSessionsOfOneBatchInRandomOrder(b *testing.B) {
	for _, sessions := range []int{50_000, 200_000} {
		var deltas [][]byte
		for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(sessions) {
			deltas = append(deltas, AppendDelta(nil, &Delta{Time: 2 * int64(n), Cells: []byte("x")}))
		}
		b.Run(fmt.Sprint(sessions), func(b *testing.B) {
			for b.Loop() {
				o := &Session{Aggregate: lists, Gap: 1}
				if err := o.place(&plan.KeyContext{}, nil, deltas, o.take); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
