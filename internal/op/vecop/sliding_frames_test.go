package vecop

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
)

func TestTheCorrectionOfFramesAppliesOnlyToThoseThatSlide(t *testing.T) {
	order := rel.Ordering{Descending: []bool{false}}
	for name, c := range map[string]struct {
		node rel.Operator
		want bool
	}{
		"rows":       {&rel.Over{Order: order, Rows: 2000}, true},
		"range":      {&rel.Over{Order: order, Range: time.Hour}, true},
		"cumulative": {&rel.Over{Order: order}, false},
		"event time": {&rel.Over{Rows: 2000}, false},
		"no windows": {new(rel.Aggregate), false},
	} {
		if got := slidesFrames(&stages.Operator{Node: c.node, Retracts: true}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
