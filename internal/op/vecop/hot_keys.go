package vecop

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/state"
)

// keyColumnsOf returns the plan.Exchange.KeyColumns of an operator.
func keyColumnsOf(op rel.Operator) []state.Column {
	switch op.(type) {
	case *rel.View, *rel.Events, *rel.Track, *rel.Repartition, *rel.LateRows: // the user has not chosen their keys
		return nil
	case *rel.JoinIndex: // its joins get the same rows
		return nil
	default:
	}
	if a, ok := op.(*rel.Aggregate); ok && a.HasGroupingSets { // each set has an equal part of the rows
		return nil
	}
	columns := types.StateColumns(matchedKey(op))
	for i, title := range op.Base().KeyTitles {
		columns[i].Name = title
	}
	return columns
}

// keySampler samples the keys of the rows on one path to an operator, before they are combined. The zero value samples
// nothing.
type keySampler struct {
	columns []*vec.Column
	fields  []types.Field // see matchedKey
	key     []byte
}

func newKeySampler(f *frame, s *stages.Step) keySampler {
	if keyColumnsOf(s.To.Node) == nil {
		return keySampler{}
	}
	return keySampler{columns: f.columns(s.Input.Key), fields: matchedKey(s.To.Node)}
}

// sample encodes the keys of only those rows that the task's sampler chooses.
func (k *keySampler) sample(t *task, slot int, sel []int32) {
	if len(k.columns) == 0 { // a table computes its keys later, and samples them there
		return
	}
	for {
		sel = sel[t.tc.Keys.Skip(slot, len(sel)):]
		if len(sel) == 0 {
			return
		}
		k.key = k.key[:0]
		for n, c := range k.columns {
			k.key = appendKeyAs(k.key, c, int(sel[0]), keyColumnType(k.fields, n, c))
		}
		t.tc.Keys.Take(slot, k.key)
		sel = sel[1:]
	}
}
