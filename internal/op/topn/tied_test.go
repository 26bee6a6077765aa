package topn

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// board runs an operator on one key. A row is a score and an id.
type board struct {
	t       *testing.T
	op      plan.Operator
	store   indextest.Store
	val     []byte
	results map[result]int
	emitted int
}

type result struct {
	rank int64
	row  string
}

func newBoard(t *testing.T, op Operator) *board {
	var e plan.Exchange
	op.Descending = []bool{true}
	Install(&e, state.Schema{}, op)
	return &board{t: t, op: e.NewOperator(), results: map[result]int{}}
}

func rowOf(score, id int64) []byte {
	return value.AppendBinaryInt(value.AppendBinaryInt(nil, score), id)
}

func (b *board) run(changes ...plan.Change) {
	count := func(n int) func([]byte) error {
		return func(encoded []byte) error {
			r, err := ReadRanked(encoded)
			key := (result{r.Rank, string(r.Row)})
			if !r.Deleted {
				b.results[key] += n
				if b.results[key] == 0 {
					delete(b.results, key)
				}
				b.emitted++
			}
			return err
		}
	}
	c := &plan.KeyContext{Index: b.store.Index(), Emit: count(1), Retract: count(-1)}
	c.Index.Select(0, nil)
	var deltas [][]byte
	for _, change := range changes {
		deltas = append(deltas, change.Append(nil))
	}
	errLoad := c.Changes.Load(plan.Consolidated, deltas)
	val, keep, err := b.op.Key(c, nil, b.val, nil)
	if err := errors.Join(errLoad, err, c.Index.Err()); err != nil {
		b.t.Fatal(err)
	}
	b.val = nil
	if keep {
		b.val = slices.Clone(val)
	}
	b.store.Commit(c.Index.Writes())
}

func TestSharedRanksEqualARecomputation(t *testing.T) {
	for seed := range uint64(16) {
		rng := rand.New(rand.NewPCG(seed, 0))
		op := Operator{N: 1 + rng.IntN(40), Offset: rng.IntN(3), Ties: Share + Ties(seed&1), AppendOnly: seed&2 == 0}
		b, scores := newBoard(t, op), int64(3)<<(seed&12/2)
		var rows [][2]int64
		for n := range 20 {
			var changes []plan.Change
			for range rng.IntN(40) {
				if !op.AppendOnly && len(rows) > 0 && (n < 10) == (rng.IntN(4) == 0) {
					i := rng.IntN(len(rows))
					changes = append(changes, plan.Change{Row: rowOf(rows[i][0], rows[i][1]), Weight: -1})
					rows = slices.Delete(rows, i, i+1)
					continue
				}
				r := [2]int64{rng.Int64N(scores), rng.Int64N(30)}
				rows, changes = append(rows, r), append(changes, plan.Change{Row: rowOf(r[0], r[1]), Weight: int64(seed >> 1 & 1)})
			}
			b.run(changes...)
			want := map[result]int{}
			for _, r := range rows {
				var better []int64
				for _, other := range rows {
					if other[0] > r[0] && (op.Ties == Share || !slices.Contains(better, other[0])) {
						better = append(better, other[0])
					}
				}
				if rank := len(better) + 1; rank > op.Offset && rank <= op.Offset+op.N {
					want[result{int64(rank), string(rowOf(r[0], r[1]))}]++
				}
			}
			if !maps.Equal(b.results, want) {
				t.Fatalf("seed %d, batch %d: %d results differ from the %d expected", seed, n, len(b.results), len(want))
			}
		}
	}
}

func TestManyPeersCostNothingWhileTheyStay(t *testing.T) {
	b := newBoard(t, Operator{N: 3, Ties: Share, IgnoresRanks: true})
	var peers []plan.Change
	for id := range int64(20_000) {
		peers = append(peers, plan.Change{Row: rowOf(5, id), Weight: 1})
	}
	b.run(peers...)
	for _, change := range []plan.Change{{Row: rowOf(5, -1), Weight: 1}, {Row: rowOf(9, 0), Weight: 1}, {Row: rowOf(5, 777), Weight: -1}} {
		emitted, moved := b.emitted, b.store.Moved
		b.run(change)
		if b.emitted != emitted+1 || b.store.Moved-moved+len(b.val) > 5000 {
			t.Errorf("%v: %d results, and %d bytes moved", change, b.emitted-emitted, b.store.Moved-moved+len(b.val))
		}
	}
}
