package remote

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestSlotReadsGoValuesAsItsMasterDoes(t *testing.T) {
	for _, calls := range []bool{false, true} {
		master := &plan.Plan{Computation: plan.Computation{Reading: new(value.Reading)}}
		master.Reading.Choose(calls)
		own := &plan.Plan{Computation: plan.Computation{Reading: new(value.Reading)}}
		own.Reading.Choose(!calls)

		head := jobHead(master)
		compiled := variant{choices: readChoices(enc.NewReader(head[1:])), plan: own}
		s := Slot{worker: &Worker{cfg: WorkerConfig{Plan: own}}, current: compiled}
		if err := s.follow(head); err != nil || own.Reading.CallsUnmarshalers() != calls {
			t.Errorf("the master calls unmarshalers: %t, but the slot differs; error %v", calls, err)
		}
	}
}
