package spill

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestTheIndexesOfRunsAreBounded(t *testing.T) {
	space, _ := sparseSpace(t)
	write := func() *Run { // its index takes a quarter of the ceiling
		w := space.NewWriter()
		for part := range int(space.Ceiling()) / 64 {
			w.Add(part, Entry{Key: []byte("k")})
		}
		return w.Flush()
	}
	for range 10 {
		r := write()
		Free(r, r)
	}
	for range 4 {
		write()
	}
	if err := space.Err(); err != nil {
		t.Fatalf("within the ceiling: %v", err)
	}
	write()
	if err := space.Err(); batch.CodeOf(err) != batch.CodeBatchTooLarge {
		t.Errorf("beyond the ceiling: %v", err)
	}
}
