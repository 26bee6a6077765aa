package engine

import (
	"cmp"
	"errors"

	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/plan"
)

// loneUnmarshalers describes the types of a state that have an unmarshaler without a matching marshaler.
func (s *storedState) loneUnmarshalers() (lone plan.LoneUnmarshalers, found bool) {
	lone.State = *s.name
	note := func(t *gotype.Type, isChecked bool) {
		lone.GoNames = append(lone.GoNames, t.Go.String())
		lone.HasUnchecked = lone.HasUnchecked || !isChecked
	}
	if s.folded != nil { // the input of a Fold is encoded even if it is not stored
		if t, err := gotype.Of(s.folded, gotype.Row); err == nil && t.HasLoneUnmarshaler() {
			note(t, false)
		}
	}
	for _, element := range s.listed {
		if t, err := gotype.Of(element, gotype.Cell); err == nil && t.IsScalarWithLoneUnmarshaler() {
			note(t, false)
			lone.HasListedScalars = true
		}
	}
	var checked []*storedType
	for _, t := range s.types {
		if t.codec == nil || !t.codec.HasLoneUnmarshaler() {
			continue
		}
		isChecked := s.rewrite != nil && t.Fixed == "" && t.codec.Encoding != gotype.Wire
		if isChecked {
			checked = append(checked, t)
		}
		note(t.codec, isChecked)
	}
	lone.Checks = func(stored plan.StoredTypes) map[string]plan.RewriteRow { return s.checks(checked, stored) }
	return lone, lone.GoNames != nil
}

// checks implements plan.LoneUnmarshalers.Checks for some types of a state.
func (s *storedState) checks(types []*storedType, stored plan.StoredTypes) map[string]plan.RewriteRow {
	if len(types) == 0 {
		return nil
	}
	r := reshaping{state: s, types: map[string]plan.Reshaping{}, row: new(convertedRow)}
	for _, t := range types {
		was := cmp.Or(stored.Named(t.Name), &t.StoredType)
		r.types[t.Name] = plan.Reshaping{Stored: was.Shape, Conversion: -1}
	}
	r.check = func(t *gotype.Type, v any) error {
		if t.UnmarshalerChanges(v) {
			return errors.New("an unmarshaler would change a stored value")
		}
		return nil
	}
	return s.rewrite(r).byName(*s.name)
}
