package vecop

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// numberKeys is the correction that makes 2 and 2.0 one key. Old batches are reproduced, so it concerns only stored rows.
func numberKeys(g *dataflow.Graph) (c plan.Correction, applies bool) {
	var stateful []dataflow.Operator
	for _, op := range g.Operators {
		hasUntypedKey := slices.ContainsFunc(op.Base().Key, func(f dataflow.Field) bool { return untyped(f.Type.Type) })
		if op.Base().State != nil && (hasUntypedKey || countsUntyped(op)) {
			stateful = append(stateful, op)
		}
	}
	affects := func(store plan.Stored) (states []string, err error) {
		for _, op := range stateful {
			s := op.Base().State
			for _, name := range []string{s.Name, s.Auxiliary.Name} {
				affected, err := hasSplitKeys(store, name, op)
				if err != nil {
					return nil, err
				}
				if affected {
					states = append(states, s.Name)
					break
				}
			}
		}
		// A lookup that missed leaves no trace, but the input is known to have such numbers if any state is affected.
		for _, op := range g.Operators {
			if s := op.Base().State; len(states) > 0 && s != nil && followsMatching(op) && !slices.Contains(states, s.Name) {
				states = append(states, s.Name)
			}
		}
		return states, nil
	}
	return plan.Correction{Name: "number-keys", Since: txstate.SemanticsStableDigests, Affects: affects}, len(stateful) > 0
}

// followsMatching reports whether a lookup or a join may lie upstream of an operator.
func followsMatching(op dataflow.Operator) bool {
	return slices.ContainsFunc(op.Base().Inputs, func(in *dataflow.Stage) bool {
		switch in.After.(type) {
		case *dataflow.StateLookup, *dataflow.Join:
			return true
		default:
			return hasTableLookup(in.Branches) || in.After != nil && followsMatching(in.After)
		}
	})
}

func hasTableLookup(branches []dataflow.Branch) bool {
	for _, s := range slices.Concat(branches...) {
		fork, forks := s.(*dataflow.Fork)
		if _, found := s.(*dataflow.TableLookup); found || forks && hasTableLookup(fork.Branches) {
			return true
		}
	}
	return false
}

// countsUntyped reports whether an operator counts the distinct values of an untyped field.
func countsUntyped(op dataflow.Operator) bool {
	a, ok := op.(*dataflow.Aggregate)
	return ok && slices.ContainsFunc(a.Values, func(v dataflow.Value) bool { return isUntypedDistinct(&v) })
}

func isUntypedDistinct(v *dataflow.Value) bool { return v.Call.Fn.Hashes && v.Arg == vec.Any }

// hasSplitKeys reports whether a state of op has a key that the current semantics would encode differently. The values
// that distinct() has counted are stored only as hashes, so any of its rows may have one.
func hasSplitKeys(store plan.Stored, name string, op dataflow.Operator) (bool, error) {
	schema, ok := store.Schema(name)
	if !ok {
		return false, nil
	}
	var columns []int
	for i, c := range schema.Key {
		isUntyped := func(f dataflow.Field) bool { return f.Name == c.Name && untyped(f.Type.Type) }
		if slices.ContainsFunc(op.Base().Key, isUntyped) {
			columns = append(columns, i)
		}
	}
	var row []value.Value
	var before, after []byte
	for key, err := range store.Keys(name) {
		if err == nil {
			row, err = decodeKey(row[:0], key)
		}
		if err != nil || countsUntyped(op) {
			return err == nil, err
		}
		for i, v := range row {
			before, after = value.AppendKey(before[:0], v), value.AppendUntypedKey(after[:0], v)
			if !bytes.Equal(before, after) && slices.Contains(columns, i) {
				return true, nil
			}
		}
	}
	return false, nil
}
