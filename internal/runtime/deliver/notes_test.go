package deliver

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

func TestASinkHasOutputOnceItsCurrentDestinationHoldsABatch(t *testing.T) {
	for _, c := range []struct {
		given, held, movedAt batch.Txid
		want                 bool
	}{
		{0, 0, 0, false},
		{0, 1, 0, true},
		{3, 0, 0, true},
		{3, 3, 4, false},
		{3, 5, 4, true},
	} {
		s := &target{progress: sink.Progress{Txid: c.held}}
		if got := s.hasOutput(compute.Given{Txid: c.given}, plan.SinkHistory{MovedAt: c.movedAt}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
