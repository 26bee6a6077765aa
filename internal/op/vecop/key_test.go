package vecop

import (
	"bytes"
	"testing"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func TestOldBatchesKeepTwoKeysForEqualNumbers(t *testing.T) {
	var c vec.Column
	c.Reset(types.Any.Type, 0)
	c.AppendAny(value.IntOf(2))
	c.AppendAny(value.FloatOf(2))
	for semantics, want := range map[txstate.Semantics]bool{txstate.SemanticsInitial: false, 0: true} {
		task := &task{tc: &plan.TaskContext{Legacy: plan.LegacyOf(semantics)}}
		for _, as := range []types.Type{types.Any, types.Int, types.Float, types.Decimal} {
			if got := bytes.Equal(task.appendKeyAs(nil, &c, 0, as.Type), task.appendKeyAs(nil, &c, 1, as.Type)); got != want {
				t.Errorf("semantics %d, as %s: equal keys is %t", semantics, as, got)
			}
		}
	}
}
