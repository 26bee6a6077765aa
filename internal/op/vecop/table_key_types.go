package vecop

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/op/keytypes"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file rejects the rows that miss their row of a static table only because one key is a number and the other a string.

// rejectMistyped returns the rows of sel that it does not reject.
func (s *tableLookupStep) rejectMistyped(sel []int32) []int32 {
	if s.keys.Type.Kind != vec.Any && s.table.Keys.Type.Kind != vec.Any { // the compiler has compared the types
		return sel
	}
	first := slices.IndexFunc(sel, s.isMistyped)
	if first < 0 {
		return sel
	}
	kept := slices.Clone(sel[:first])
	for _, r := range sel[first:] {
		if !s.isMistyped(r) {
			kept = append(kept, r)
			continue
		}
		key := s.keys.Value(int(r))
		cause := fmt.Sprintf("the key %.80s is a %s, but table %s has it as a %s",
			key, keyTypeOf(key), s.lookup.Table.Name, keyTypeOf(respelled(key)))
		s.t.rejected = append(s.t.rejected, rejection{
			record: s.f.records[r], kind: plan.RejectBad, step: s.label, cause: cause, remedy: phrase.Plain(keytypes.Remedy),
		})
	}
	return kept
}

// isMistyped reports whether a row's key would find a row if it had the other type. A table that has keys of both types
// may tell them apart deliberately, so it is exempt.
func (s *tableLookupStep) isMistyped(r int32) bool {
	if s.hits[r] >= 0 || s.keys.IsNull(int(r)) {
		return false
	}
	key := s.keys.Value(int(r))
	if slices.Contains(s.table.KeyTypes, keyTypeOf(key)) {
		return false
	}
	other := respelled(key)
	if other.Kind() == value.Null {
		return false
	}
	s.encoded = appendNumberKey(s.encoded[:0], other, s.table.Keys.Type)
	_, found := s.table.Find(s.encoded)
	return found
}

// respelled returns a number as a string, and a string as the number that it spells. Otherwise it returns null.
func respelled(v value.Value) value.Value {
	switch v.Kind() {
	case value.Int, value.Float, value.Decimal:
		return value.StringOf(string(value.AppendText(nil, v)))
	case value.String:
		n, err := decimal.Parse(v.Str())
		if err != nil {
			return value.Value{}
		}
		return value.Canonical(value.DecimalOf(n))
	default:
		return value.Value{}
	}
}
