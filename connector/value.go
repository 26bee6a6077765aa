package connector

import (
	"fmt"
	"time"
)

// Config is one use of a connector in a pipeline file.
type Config struct {
	// Value holds the connector's settings. Its Key is the connector's name.
	Value
	// Pipeline is the name of the pipeline, and Name that of the source, sink or state.
	Pipeline, Name string
	// Connections holds the valid entries of the file's section "connections".
	Connections Value
}

// Value is the value of a setting. The setting's Kind says which field holds it. The zero Value stands for a setting
// that the file omits.
type Value struct {
	// Set reports whether the file has the setting.
	Set bool
	// Key is the key of the value in its Map or Object.
	Key string
	// At is the position of the value, and KeyAt that of its key.
	At, KeyAt Position

	Text     string
	Int      int64
	Bool     bool
	Duration time.Duration
	// Items are the elements of a List, or the values of a Map or an Object, in the order of the file.
	Items []Value
}

// Get returns the value of a key of a Map or an Object, or the zero Value.
func (v Value) Get(key string) Value {
	for _, item := range v.Items {
		if item.Key == key {
			return item
		}
	}
	return Value{}
}

// Texts returns the Text of each of the Items.
func (v Value) Texts() []string {
	var texts []string
	for _, item := range v.Items {
		texts = append(texts, item.Text)
	}
	return texts
}

// Errorf returns an *Error at the position of v. hint says what to write instead, and may be empty.
func (v Value) Errorf(hint, format string, args ...any) error {
	return &Error{At: v.At, Msg: fmt.Sprintf(format, args...), Hint: hint}
}

// Position is a location in a pipeline file. Lines and columns start at 1.
type Position struct{ Line, Column int }

// Error is an invalid setting. It is reported as file:line:column, with the line's text and the hint.
type Error struct {
	At   Position // zero: the connector's key
	Msg  string
	Hint string
}

// Error returns e.Msg.
func (e *Error) Error() string { return e.Msg }
