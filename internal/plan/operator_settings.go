package plan

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
)

// OperatorSettings are the settings with which an operator has written its rows. Definitions store them, so that an
// edited operator can decide whether those rows are still of use to it.
type OperatorSettings []OperatorSetting

// OperatorSetting is one field of an operator.
type OperatorSetting struct {
	Name string `json:"name"`
	// Value is empty for the zero value, and otherwise JSON.
	Value string `json:"value,omitempty"`
	// Edit is what another value means for the stored rows.
	Edit Fit `json:"edit,omitempty"`
}

// Fit says what stored rows are worth under other settings. Stores have these texts.
type Fit string

// The kinds of Fit.
const (
	FitSame     Fit = "same"    // the settings are equal
	FitUsable   Fit = "usable"  // the new settings apply to the rows from now on
	FitRetimed  Fit = "retimed" // they are usable once their timers have been set again: see Retiming
	FitUnusable Fit = ""        // they would be misread
	FitVoid     Fit = "void"    // they are unusable, and the operator could not retract the results that it has emitted
)

// IsUsable reports whether an operator may keep its rows.
func (f Fit) IsUsable() bool { return f != FitUnusable && f != FitVoid }

// fitsByCost lists each Fit after those that allow more.
var fitsByCost = []Fit{FitSame, FitUsable, FitRetimed, FitUnusable, FitVoid}

// SettingsOf returns the exported fields of op, which is the struct of an operator of the given kind.
//
// The tag edit of a field is its Fit, as in `edit:"usable"`. A field without a tag is FitUnusable, so a new setting is
// safe until someone has thought about it. The tag "-" leaves out a field on which the stored rows do not depend, or
// which the schema of the state describes. Stores have the kind and the names of the fields.
func SettingsOf(kind string, op any) OperatorSettings {
	all := OperatorSettings{{Name: "kind", Value: encodeSetting(reflect.ValueOf(kind))}}
	for field, value := range reflect.Indirect(reflect.ValueOf(op)).Fields() {
		edit := Fit(field.Tag.Get("edit"))
		if !field.IsExported() || edit == "-" || edit == FitUnusable && value.IsZero() {
			continue
		}
		all = append(all, OperatorSetting{Name: field.Name, Value: encodeSetting(value), Edit: edit})
	}
	return all
}

// encodeSetting returns OperatorSetting.Value. Of a function it records only that there is one.
func encodeSetting(v reflect.Value) string {
	if v.IsZero() {
		return ""
	}
	data := v.Interface()
	if text, isText := data.(fmt.Stringer); isText { // its fields may not be exported
		data = text.String()
	} else if v.Kind() == reflect.Func {
		data = true
	}
	encoded, err := json.Marshal(data)
	if err != nil {
		panic(err) // the operator's own test would have found a field that cannot be stored
	}
	return string(encoded)
}

func (all OperatorSettings) named(name string) (s OperatorSetting, isListed bool) {
	if i := slices.IndexFunc(all, func(s OperatorSetting) bool { return s.Name == name }); i >= 0 {
		return all[i], true
	}
	return s, false
}

// Fit returns what the rows that were written under other settings are worth under these.
func (all OperatorSettings) Fit(was OperatorSettings) Fit {
	cost := 0
	for _, s := range slices.Concat(all, was) {
		before, _ := was.named(s.Name)
		now, isListed := all.named(s.Name)
		if before.Value == now.Value {
			continue
		}
		switch {
		case s.Name == NullsEqualSetting.Name: // only one of the two lists has it
			now.Edit = s.Edit
		case !isListed:
			now.Edit = FitUnusable
		}
		cost = max(cost, slices.Index(fitsByCost, now.Edit))
	}
	return fitsByCost[cost]
}

// Allows reports whether an edit of some setting has the given result.
func (all OperatorSettings) Allows(fit Fit) bool {
	return slices.ContainsFunc(all, func(s OperatorSetting) bool { return s.Edit == fit })
}

// Decode reads the value of a field into a pointer to its type. It leaves that as it is if the value is zero.
func (all OperatorSettings) Decode(name string, into any) error {
	if s, _ := all.named(name); s.Value != "" {
		return json.Unmarshal([]byte(s.Value), into)
	}
	return nil
}

// Retiming is an Operator with a setting that is FitRetimed.
type Retiming interface {
	// Retime returns a row of Process.State as the operator's present settings need it, and its timer or NoWake. It gets
	// every row, including nodes and those of an index. The value need only be valid until the next call.
	Retime(row StoredRow, before Retimed) (value []byte, wake int64, _ error)
}

// Retimed describes an operator as it was before the edit that moves its timers.
type Retimed struct {
	// Settings is nil if the store has not recorded them.
	Settings OperatorSettings
	// Watermark is the one by which its last batch has fired timers, or txstate.NoTime.
	Watermark int64
}
