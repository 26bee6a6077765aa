package spill

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestBlocksKeepTheirBoundariesWithinTheBudget(t *testing.T) {
	var want [][]byte
	for i := range 100 {
		want = append(want, bytes.Repeat([]byte{byte(i)}, i%10*100))
	}
	for budget, spills := range map[int64]bool{1: true, 10_000: true, 1 << 20: false} {
		pool := NewPool(Limits{Budget: budget}, 1, func() (File, error) { return new(memoryFile), nil })
		blocks := pool.NewSpace().NewBlocks()
		for _, block := range want {
			blocks.Append(block)
			if pool.Held() > budget {
				t.Fatalf("%d bytes are held under a budget of %d", pool.Held(), budget)
			}
		}
		for range 2 {
			var got [][]byte
			for block, err := range blocks.All() {
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, block)
			}
			if !slices.EqualFunc(got, want, bytes.Equal) || blocks.Spilled() != spills {
				t.Errorf("budget %d: wrong content in %v; spilled: %t", budget, blocks, blocks.Spilled())
			}
		}
		blocks.Discard()
		if pool.Held() != 0 || blocks.Len() != 0 {
			t.Errorf("budget %d: after Discard there are %v, and %d bytes are held", budget, blocks, pool.Held())
		}
	}
}

func TestACorruptBlockIsNotReturned(t *testing.T) {
	var file memoryFile
	blocks := NewPool(Limits{Budget: 1}, 1, func() (File, error) { return &file, nil }).NewSpace().NewBlocks()
	blocks.Append([]byte("some rows"))
	file.Bytes()[3]++
	if got, err := blocks.Block(0); got != nil || batch.CodeOf(err) != batch.CodeStoreDamaged {
		t.Errorf("got %q, %v", got, err)
	}
}
