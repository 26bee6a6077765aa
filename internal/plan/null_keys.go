package plan

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
)

// NullKeys says how a join, a lookup or a deduplication treats keys with nulls.
//
// The rule is not part of the plan's text or of any schema, so the rows of keys without nulls are valid under both. A
// definition shows only NullsEqual: by NullsEqualMark, and by NullsEqualSetting.
type NullKeys struct {
	Rule NullRule `json:",omitempty"`
	// Occur is false if the types of the key show that both rules give the same results.
	Occur bool `json:",omitempty"`
}

// NullRule says whether null equals null in a key.
type NullRule uint8

// The rules.
const (
	// NullsByOperator leaves the decision to the operator's own settings. Without one, null equals null.
	NullsByOperator NullRule = iota
	// NullsDistinct is the default of the languages. A key that has a null matches nothing in a join or a lookup, and a
	// deduplication passes each row whose whole key is null.
	NullsDistinct
	// NullsEqual says that the user has asked for null to equal null.
	NullsEqual
)

// NullsEqualMark follows a step with the rule NullsEqual in the definition of a pipeline file.
const NullsEqualMark = " nulls equal"

// NullsEqualSetting is among the settings of a state with the rule NullsEqual, if it has State.RetractsByNullRule.
var NullsEqualSetting = OperatorSetting{Name: "NullsEqual", Value: "true", Edit: FitVoid}

// Mark returns NullsEqualMark or "".
func (r NullRule) Mark() string {
	if r == NullsEqual {
		return NullsEqualMark
	}
	return ""
}

// MatchesNothing reports whether an encoded key of a join or a lookup can have no match.
func (n NullKeys) MatchesNothing(key []byte) bool { return n.Rule == NullsDistinct && HasNull(key) }

// Passes reports whether a deduplication passes all rows of an encoded key.
func (n NullKeys) Passes(key []byte) bool { return n.Rule == NullsDistinct && IsAllNull(key) }

// MayPass reports whether a deduplication can emit several rows with one key at a time.
func (n NullKeys) MayPass() bool { return n.Rule == NullsDistinct && n.Occur }

// nullTag is the encoding of a null in a key.
var nullTag = value.AppendKeyNull(nil)[0]

// HasNull reports whether any column of an encoded key is null.
func HasNull(key []byte) bool {
	if bytes.IndexByte(key, nullTag) < 0 {
		return false
	}
	for len(key) > 0 {
		v, rest, err := value.ViewKey(key)
		if err != nil || v.IsNull() {
			return err == nil
		}
		key = rest
	}
	return false
}

// IsAllNull reports whether an encoded key has columns, and all of them are null.
func IsAllNull(key []byte) bool {
	for _, b := range key {
		if b != nullTag {
			return false
		}
	}
	return len(key) > 0
}

// storedSettings returns the settings of the exchange's operator for a definition.
func (e *Exchange) storedSettings() OperatorSettings {
	own := e.OwnState()
	if own.RetractsByNullRule && e.NullKeys.Rule == NullsEqual {
		return append(slices.Clip(own.Settings), NullsEqualSetting)
	}
	return own.Settings
}
