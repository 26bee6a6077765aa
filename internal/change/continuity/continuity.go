// Package continuity decides whether an operator of an edited pipeline in SQL can continue the rows of an earlier one.
//
// The name of an operator changes with any detail upstream, even with the length of a varchar. This package compares the
// two relational plans by terms instead. A term says how a column or a set of rows follows from the fields of the
// sources, and leaves out the declared types and constraints. Those are compared separately.
package continuity

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

// Comparer implements plan.OperatorComparer. It is safe for concurrent use.
type Comparer struct {
	Plan      *rel.Plan
	Functions *scalar.Functions // those that an earlier plan may call

	mu sync.Mutex // guards the fields below; a leaf
	// One migration compares many operators of the same two plans.
	logical json.RawMessage
	sources map[string]string
	last    *comparison
	// These are like last, but ignore joins or case rules. Each is computed when it is first needed.
	unjoined, uncased func() *comparison
}

// Continue implements plan.OperatorComparer.
func (c *Comparer) Continue(
	logical json.RawMessage, sources map[string]string, old, name string, hasOtherJoins bool,
) (plan.Continuation, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last == nil || !bytes.Equal(logical, c.logical) || !maps.Equal(sources, c.sources) {
		was, err := rel.Unmarshal(logical, c.Functions)
		if err != nil {
			return plan.Continuation{}, false
		}
		c.logical = logical
		c.sources = maps.Clone(sources)
		c.last = compare(was, c.Plan, sources, ignored{})
		c.unjoined = sync.OnceValue(func() *comparison { return compare(was, c.Plan, c.sources, ignored{joins: true}) })
		c.uncased = sync.OnceValue(func() *comparison { return compare(was, c.Plan, c.sources, ignored{caseRules: true}) })
	}
	was, is := c.last.was.operators[old], c.last.is.operators[name]
	if hasOtherJoins {
		return c.unjoined().operators(was, is)
	}
	if k, ok := c.last.operators(was, is); ok {
		return k, true
	}
	k, ok := c.uncased().operators(was, is)
	k.Changes = append(k.Changes, "it has other case rules")
	k.HasOtherCase = true
	k.SameInput = false
	return k, ok
}

// ignored says what the terms of a comparison leave out.
type ignored struct {
	// joins gives a column the same term before and after a join or a lookup.
	joins bool
	// caseRules gives a column the same term under any lc_ctype if its outermost call is a function such as lower. Only
	// then do its stored values show whether the rules matter: those of md5(lower(x)) do not.
	caseRules bool
}

// comparison has the two versions of a pipeline.
type comparison struct{ was, is *version }

func compare(was, is *rel.Plan, sources map[string]string, ignores ignored) *comparison {
	c := &comparison{was: newVersion(was, sources), is: newVersion(is, nil)}
	if ignores.caseRules {
		exact := compare(was, is, sources, ignored{})
		c.was.withCaseRules = exact.was
		c.is.withCaseRules = exact.is
	}
	c.was.ignores = ignores
	c.is.ignores = ignores
	for _, f := range sortedFields(c.is.declared) {
		before, isKnown := c.was.declared[f]
		after := c.is.declared[f]
		if isKnown && before.NotNull != after.NotNull {
			c.was.nullsEdited[f] = true
			c.is.nullsEdited[f] = true
		}
		if from, to := before.Type.Elem(), after.Type.Elem(); from.IsEnum() && to.IsEnum() && from != to {
			c.was.editedEnums[from.Encode()] = to.Encode()
		}
	}
	c.was.describe()
	c.is.describe()
	return c
}

func (c *comparison) operators(was, is rel.Operator) (k plan.Continuation, ok bool) {
	if was == nil || is == nil || settingsOf(was) != settingsOf(is) {
		return k, false
	}
	delay, ok := c.delay(was, is)
	if !ok {
		return k, false
	}
	switch is := is.(type) {
	case *rel.View:
		k, ok = c.view(was.(*rel.View), is)
	case *rel.Aggregate:
		k, ok = c.aggregate(was.(*rel.Aggregate), is)
		ok = ok && c.sameKeys(was, is) && !repeatsEndedWindows(was.(*rel.Aggregate), is)
	default:
		ok = c.sameKeys(was, is) && slices.EqualFunc(c.was.storedBy(was), c.is.storedBy(is), storedAlike)
		if ok {
			k.Widened, ok = c.widened(was, is)
			_, ranks := is.(*rel.TopN) // it computes its times from its keys
			k.KeepsBytes = ok && (c.was.onlyWaits(was) && c.is.onlyWaits(is) || ranks && delay != 0 && !k.Widens())
		}
	}
	k.Delay = delay
	if c.was.rows[was].digest != c.is.rows[is].digest {
		k.Changes = append(k.Changes, "it takes other rows")
	}
	k.Changes = append(k.Changes, c.declarationChanges(is)...)
	k.RejectsLess = c.rejectsLess(was, is)
	k.SameInput, k.HasWiderInput = c.sameUpdatingInput(was, is)
	return k, ok
}

// repeatsEndedWindows reports whether the windows that are open only for an allowed lateness would be emitted once more,
// as final results.
func repeatsEndedWindows(was, is *rel.Aggregate) bool {
	return was.Windows != nil && was.Windows.AllowedLateness > 0 && is.Emit.OnlyClosed()
}

func (c *comparison) sameKeys(was, is rel.Operator) bool {
	return slices.EqualFunc(c.was.keysOf(was), c.is.keysOf(is), storedAlike)
}

// declarationChanges describes the edits of the columns before an operator that could have changed a past result.
func (c *comparison) declarationChanges(op rel.Operator) (all []string) {
	for _, f := range sortedFields(combine("", append(c.is.resultsOf(op), c.is.rows[op])...).fields) {
		was, isKnown := c.was.declared[f]
		is := c.is.declared[f]
		if isKnown && !sqlfunc.KeepsValues(was.Type, is.Type) {
			all = append(all, describeRetyping(f, was.Type, is.Type))
		}
		if isKnown && is.NotNull && !was.NotNull {
			all = append(all, fmt.Sprintf("%s is now NOT NULL", f))
		}
	}
	return all
}

func describeRetyping(f field, was, is sqlfunc.Type) string {
	if was.String() == is.String() {
		return fmt.Sprintf("%s has lost or reordered labels", f)
	}
	return fmt.Sprintf("%s was %s and is now %s", f, was, is)
}

// sameUpdatingInput returns plan.Continuation.SameInput and HasWiderInput. The only type that may change is an integer
// that gets wider, and only if no step could fail. Otherwise a row that the operator has skipped would now be retracted.
func (c *comparison) sameUpdatingInput(was, is rel.Operator) (isSame, isWider bool) {
	before, after := c.was.updatingSteps(was), c.is.updatingSteps(is)
	if before.digest != after.digest || !maps.Equal(before.fields, after.fields) {
		return false, false
	}
	for _, f := range sortedFields(after.fields) {
		from, to := c.was.declared[f], c.is.declared[f]
		switch {
		case from.NotNull != to.NotNull:
			return false, false
		case from.Type.Encode() == to.Type.Encode():
		case from.Type.IsInt() && to.Type.IsInt() && to.Type.Holds(from.Type):
			isWider = true
		default:
			return false, false
		}
	}
	return !isWider || !c.was.canFailOnUpdates(was), isWider
}
