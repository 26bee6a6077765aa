package stored

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// UntypedOf describes how an operator depends on the equality of untyped numbers.
func UntypedOf(op *stages.Operator) plan.Untyped {
	u := plan.Untyped{Hashes: hashesUntyped(op), FollowsMatching: followsMatching(op)}
	for _, f := range op.Key {
		if isUntyped(f) {
			u.Keys = append(u.Keys, f.Name)
		}
	}
	return u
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

// isUntyped reports whether one number can occur as several kinds in a field.
func isUntyped(f types.Field) bool { return f.Type.Kind == vec.Any || f.Type.Elem == vec.Any }
