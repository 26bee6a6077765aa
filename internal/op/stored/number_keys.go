package stored

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// NumberKeys is the correction that makes 2 and 2.0 one key. Old batches are reproduced, so it concerns only stored rows.
func NumberKeys(g *stages.Graph) (c plan.Correction, applies bool) {
	var stateful []*stages.Operator
	for _, op := range g.Operators {
		hasUntypedKey := slices.ContainsFunc(op.Key, isUntyped)
		if op.State != nil && (hasUntypedKey || hashesUntyped(op)) {
			stateful = append(stateful, op)
		}
	}
	affects := func(store plan.Stored) (states []string, err error) {
		for _, op := range stateful {
			s := op.State
			for _, name := range []string{s.Name, Of(op).Auxiliary.Name} {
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
			if s := op.State; len(states) > 0 && s != nil && followsMatching(op) && !slices.Contains(states, s.Name) {
				states = append(states, s.Name)
			}
		}
		return states, nil
	}
	return plan.Correction{Name: "number-keys", Since: txstate.SemanticsStableDigests, Affects: affects}, len(stateful) > 0
}

// followsMatching reports whether a lookup or a join may lie upstream of an operator.
func followsMatching(op *stages.Operator) bool {
	return slices.ContainsFunc(op.Feeders, func(in *stages.Stage) bool {
		for s := range in.All() {
			if _, ok := s.Node.(*rel.TableLookup); ok {
				return true
			}
		}
		if in.After == nil {
			return false
		}
		_, joins := in.After.Node.(*rel.Join)
		return joins || in.After.In != nil || followsMatching(in.After)
	})
}

// hashesUntyped reports whether an operator counts the distinct values of an untyped field.
func hashesUntyped(op *stages.Operator) bool {
	a, ok := op.Node.(*rel.Aggregate)
	return ok && slices.ContainsFunc(a.Values, func(v rel.Value) bool { return CountsUntyped(&v) })
}

// CountsUntyped reports whether a function keeps the hashes of untyped values.
func CountsUntyped(v *rel.Value) bool { return v.Call().Hashes && v.Arg == vec.Any }

// hasSplitKeys reports whether a state of op has a key that the current semantics would encode differently. The values
// that distinct() has counted are stored only as hashes, so any of its rows may have one.
func hasSplitKeys(store plan.Stored, name string, op *stages.Operator) (bool, error) {
	schema, ok := store.Schema(name)
	if !ok {
		return false, nil
	}
	var columns []int
	for i, c := range schema.Key {
		matches := func(f types.Field) bool { return f.Name == c.Name && isUntyped(f) }
		if slices.ContainsFunc(op.Key, matches) {
			columns = append(columns, i)
		}
	}
	var untyped []byte
	for key, err := range store.Keys(name) {
		if err != nil || hashesUntyped(op) {
			return err == nil, err
		}
		for i := 0; len(key) > 0; i++ {
			v, rest, err := value.DecodeKey(key)
			if err != nil {
				return false, err
			}
			untyped = value.AppendUntypedKey(untyped[:0], v)
			if !bytes.Equal(key[:len(key)-len(rest)], untyped) && slices.Contains(columns, i) {
				return true, nil
			}
			key = rest
		}
	}
	return false, nil
}

// isUntyped reports whether one number can occur as several kinds in a field.
func isUntyped(f types.Field) bool { return f.Type.Kind == vec.Any || f.Type.Elem == vec.Any }
