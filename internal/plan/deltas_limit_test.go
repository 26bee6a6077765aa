package plan

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
)

func TestHugeDeltasSpillWithinTheBudget(t *testing.T) {
	pool := spill.NewPool(spill.Limits{Budget: 1 << 40}, 1, func() (spill.File, error) { return new(spilltest.File), nil })
	defer pool.Close()
	var d Deltas
	d.Reset(1)
	d.Bind(pool.NewSpace(), false)
	d.arena = make([]byte, maxUnspilled, maxUnspilled+64) // stands for earlier deltas; its pages are not touched
	if err := d.Add([]byte("key"), []byte("delta")); err != nil {
		t.Fatal(err)
	}
	if len(d.Runs()) != 1 || d.Len() != 1 || pool.Held() != 0 {
		t.Errorf("got %d runs, %d deltas and %d bytes in memory", len(d.Runs()), d.Len(), pool.Held())
	}
}
