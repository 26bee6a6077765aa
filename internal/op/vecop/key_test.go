package vecop

import (
	"bytes"
	"iter"
	"testing"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func TestOldBatchesKeepTwoKeysForEqualNumbers(t *testing.T) {
	var c vec.Column
	c.Reset(types.Any.Type, 0)
	c.AppendAny(value.IntOf(2))
	c.AppendAny(value.FloatOf(2))
	for semantics, want := range map[txstate.Semantics]bool{txstate.SemanticsInitial: false, 0: true} {
		task := &task{tc: &plan.TaskContext{Semantics: semantics}}
		for _, as := range []types.Type{types.Any, types.Int, types.Float, types.Decimal} {
			if got := bytes.Equal(task.appendKeyAs(nil, &c, 0, as.Type), task.appendKeyAs(nil, &c, 1, as.Type)); got != want {
				t.Errorf("semantics %d, as %s: equal keys is %t", semantics, as, got)
			}
		}
	}
}

// oneKey is a store with the state s, which has one row.
type oneKey struct{ key value.Value }

func (oneKey) Schema(name string) (state.Schema, bool) {
	return state.Schema{Key: []state.Column{{Name: "k"}}}, name == "s"
}

func (s oneKey) Keys(string) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) { yield(value.AppendKey(nil, s.key), nil) }
}

func TestOnlyStoredWholeFloatsNeedAMigration(t *testing.T) {
	x := rel.Exchange{Key: []types.Field{{Name: "k", Type: types.Any}}, State: &rel.State{Name: "s"}}
	correction, _ := numberKeys(stages.Cut(&rel.Plan{Flow: rel.Flow{Operators: []rel.Operator{&rel.Latest{Exchange: x}}}}))
	for i, key := range []value.Value{value.FloatOf(2), value.IntOf(2), value.FloatOf(2.5), value.StringOf("2.0")} {
		if states, err := correction.Affects(oneKey{key}); err != nil || (len(states) == 1) != (i == 0) {
			t.Errorf("the %s %s affects %v, %v", key.Kind(), key, states, err)
		}
	}
}
