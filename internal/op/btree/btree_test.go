package btree_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/op/btree"
)

// store hides writes until commit, as the engine does within a batch.
type store struct {
	nodes, pending map[uint64][]byte
	accesses       int
	root           []byte
	lastID         uint64
}

func (s *store) Node(id uint64) ([]byte, error) {
	s.accesses++
	if b := s.nodes[id]; b != nil {
		return b, nil
	}
	return nil, errors.New("no such node")
}

func (s *store) PutNode(id uint64, b []byte) { s.accesses++; s.pending[id] = b }
func (s *store) DeleteNode(id uint64)        { s.PutNode(id, nil) }

func (s *store) update(t *testing.T, change func(*btree.Tree)) {
	t.Helper()
	s.pending = map[uint64][]byte{}
	f := &btree.Forest{Store: s, LastID: s.lastID}
	tree := f.Open(s.root, bytes.Compare)
	change(tree)
	if s.root, s.lastID = tree.Save(), f.LastID; f.Err != nil {
		t.Fatal(f.Err)
	}
	maps.Copy(s.nodes, s.pending)
	maps.DeleteFunc(s.nodes, func(_ uint64, b []byte) bool { return b == nil })
}

func TestTreeAgreesWithASortedMap(t *testing.T) {
	for seed := range uint64(8) {
		r, s, want := rand.New(rand.NewPCG(seed, 0)), &store{nodes: map[uint64][]byte{}}, map[string]string{}
		key := func() string { return fmt.Sprintf("%0*d", 4+seed*40, r.IntN(1500)) }
		for round := range 60 {
			s.update(t, func(tree *btree.Tree) {
				for range r.IntN(200) {
					k := key()
					if got, _ := tree.Get([]byte(k)); string(got) != want[k] {
						t.Fatalf("seed %d: %s has %q, want %q", seed, k, got, want[k])
					}
					if r.IntN(30) < round {
						tree.Delete([]byte(k))
						delete(want, k)
					} else {
						want[k] = key()
						tree.Set([]byte(k), []byte(want[k]))
					}
				}
				from := key()
				var got []string
				for k := range tree.From([]byte(from)) {
					got = append(got, string(k))
				}
				keys := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(k string) bool { return k < from })
				if !slices.Equal(got, keys) {
					t.Fatalf("seed %d: from %s: got %v, want %v", seed, from, got, keys)
				}
				for k := range tree.Before([]byte(from)) {
					got = slices.Insert(got, 0, string(k))
				}
				if keys = slices.Sorted(maps.Keys(want)); !slices.Equal(got, keys) {
					t.Fatalf("seed %d: before %s: got %v, want %v", seed, from, got, keys)
				}
			})
		}
		s.update(t, func(tree *btree.Tree) {
			if seed%2 == 0 {
				tree.Clear()
			}
			for k := range want {
				tree.Delete([]byte(k))
			}
		})
		if len(s.nodes) > 0 || len(s.root) > 0 {
			t.Errorf("seed %d: an empty tree has %d nodes and a root of %d bytes", seed, len(s.nodes), len(s.root))
		}
	}
}

func TestOneChangeTouchesFewNodesOfALargeTree(t *testing.T) {
	s := &store{nodes: map[uint64][]byte{}}
	s.update(t, func(tree *btree.Tree) {
		for i := range 50_000 {
			tree.Set(fmt.Appendf(nil, "%08d", i), nil)
		}
	})
	s.accesses = 0
	s.update(t, func(tree *btree.Tree) { tree.Delete([]byte("00025000")) })
	if s.accesses > 4 {
		t.Errorf("%d reads and writes", s.accesses)
	}
}

func TestAMissingNodeIsAnError(t *testing.T) {
	s := &store{nodes: map[uint64][]byte{}}
	s.update(t, func(tree *btree.Tree) {
		for i := range 200 {
			tree.Set([]byte{byte(i)}, nil)
		}
	})
	clear(s.nodes)
	f := &btree.Forest{Store: s}
	if _, ok := f.Open(s.root, bytes.Compare).Get([]byte{1}); ok || f.Err == nil {
		t.Errorf("found: %t, error: %v", ok, f.Err)
	}
}
