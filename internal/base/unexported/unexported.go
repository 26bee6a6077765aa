// Package unexported lets a public type hand a value to internal packages without adding to its API.
package unexported

// Field holds the value. The public type embeds it under an unexported alias.
type Field struct{ value any }

// New returns a field with a value.
func New(value any) Field { return Field{value} }

func (f Field) unexportedValue() any { return f.value }

// Owner is a type that embeds a Field.
type Owner interface{ unexportedValue() any }

// Of returns the value of the Field that owner embeds. ok is false if there is none, or if the value is not a T.
func Of[T any](owner any) (value T, ok bool) {
	if embeds, found := owner.(Owner); found {
		value, ok = embeds.unexportedValue().(T)
	}
	return value, ok
}
