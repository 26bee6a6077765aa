// Package optest runs a stateful operator on one key, for the tests of the operators.
package optest

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Key runs an operator on one key, and stores its nodes.
type Key struct {
	t       *testing.T
	Op      plan.Operator
	Changes plan.ChangeOrder // as in the operator's exchange
	Pairs   plan.PairEmitter // may be empty
	val     []byte
	Nodes   map[string][]byte
	Indexed indextest.Store
	moved   int // bytes read and written
}

// NewKey returns a key without a state.
func NewKey(t *testing.T, op plan.Operator) *Key {
	return &Key{t: t, Op: op, Nodes: map[string][]byte{}}
}

// Run returns all that the operator emits and does to its output, in order.
func (k *Key) Run(now int64, deltas [][]byte) (out []string) {
	if len(deltas) == 0 && (k.val == nil || k.Op.Wake(k.val) > now) {
		return nil
	}
	var written [][2][]byte
	c := &plan.KeyContext{
		Batch: &batch.Batch{}, Now: now, Cutoff: txstate.NoTime, Index: k.Indexed.Index(),
		Emit:   func(row []byte) error { out = append(out, "emit "+string(row)); return nil },
		Pairs:  k.Pairs,
		Output: loggedOutput{&out},
		Node: func(key []byte) ([]byte, bool, error) {
			b, ok := k.Nodes[string(key)]
			k.moved += len(b)
			return b, ok, nil
		},
		PutNode: func(key, b []byte) { written = append(written, [2][]byte{bytes.Clone(key), bytes.Clone(b)}) },
	}
	c.Index.Select(0, []byte("k"))
	if k.Changes != plan.NoChanges {
		c.Index.Fail(c.Changes.Load(k.Changes, deltas))
	}
	read := k.Indexed.Moved
	val, keep, err := k.Op.Key(c, []byte("k"), k.val, deltas)
	if err = cmp.Or(c.Index.Err(), err); err != nil {
		k.t.Fatal(err)
	}
	for _, w := range written {
		k.moved += len(w[1])
		k.Nodes[string(w[0])] = w[1]
		if w[1] == nil {
			delete(k.Nodes, string(w[0]))
		}
	}
	k.Indexed.Commit(c.Index.Writes())
	k.moved += len(k.val) + len(val) + k.Indexed.Moved - read
	k.val = nil
	if keep {
		k.val = bytes.Clone(val)
	}
	return out
}

// Cost is Run that returns how many bytes of state the operator has read and written.
func (k *Key) Cost(now int64, deltas [][]byte) int {
	k.moved = 0
	k.Run(now, deltas)
	return k.moved
}

// waiting counts what the value and the nodes hold back.
func (k *Key) waiting() (count, until int64) {
	op := k.Op.(plan.Waiting)
	count, until, err := op.Waits(k.val)
	for _, node := range k.Nodes { // order: a sum
		n, _, nodeErr := op.Waits(node)
		count += n
		if nodeErr != nil {
			err = nodeErr
		}
	}
	if err != nil {
		k.t.Fatal(err)
	}
	return count, until
}

// CompareLayouts gives the same batches to an operator that may use an index, and to one that keeps a single value. It
// reports whether the first has used nodes or the index.
func CompareLayouts(t *testing.T, op func(inOneValue bool) plan.Operator, rng *rand.Rand, next func(now int64) [][]byte) (hadNodes bool) {
	t.Helper()
	flat, indexed := NewKey(t, op(true)), NewKey(t, op(false))
	var now int64
	for n := 0; n < 25 || flat.val != nil; n++ {
		var deltas [][]byte
		if n < 25 && rng.IntN(5) > 0 {
			deltas = next(now)
		}
		if got, want := indexed.Run(now, deltas), flat.Run(now, deltas); !slices.Equal(got, want) {
			t.Fatalf("batch %d: %d results differ from the %d of a single value", n, len(got), len(want))
		}
		count, until := indexed.waiting()
		if want, least := flat.waiting(); count != want || count > 0 && until < least {
			t.Fatalf("batch %d: %d wait until %d, want %d until %d", n, count, until, want, least)
		}
		if len(flat.Nodes)+flat.Indexed.Len() > 0 {
			t.Fatal("the operator with a single value wrote nodes")
		}
		hadNodes = hadNodes || len(indexed.Nodes)+indexed.Indexed.Len() > 0
		now += rng.Int64N(200)
	}
	indexed.Run(now+1e6, nil)
	if indexed.val != nil || len(indexed.Nodes)+indexed.Indexed.Len() > 0 {
		t.Fatalf("a value of %d bytes and %d nodes are left", len(indexed.val), len(indexed.Nodes)+indexed.Indexed.Len())
	}
	return hadNodes
}

// CheckProportional fails if a batch reads and writes more bytes as the key's rows accumulate.
func CheckProportional(t *testing.T, op plan.Operator, delta func(at int64) []byte) {
	t.Helper()
	k := NewKey(t, op)
	var moved [4]int // in each quarter of the run
	for n := range int64(80) {
		var deltas [][]byte
		for i := range int64(100) {
			deltas = append(deltas, delta(2*(100*n+i)))
		}
		moved[n/20] += k.Cost(200*n, deltas)
	}
	if moved[3] > moved[1]*3/2 {
		t.Errorf("the quarters of the run moved %v bytes", moved)
	}
}
