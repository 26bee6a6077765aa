package sqltype

import (
	"math"
	"slices"
)

// SameFamily reports whether two types differ at most in which values fit: in a length, a precision or the labels.
func SameFamily(a, b Type) bool {
	if a.Array != b.Array {
		return false
	}
	a, b = a.Elem(), b.Elem()
	if a.IsNumber() && b.IsNumber() {
		return a.IsFloat() == b.IsFloat()
	}
	return a.Kind == b.Kind && (!a.IsOpaque() || a.Is(b))
}

// Holds reports whether t is in the same family as u, and can hold every value of u unchanged.
func (t Type) Holds(u Type) bool {
	if !SameFamily(t, u) {
		return false
	}
	t, u = t.Elem(), u.Elem()
	switch {
	case t.IsEnum():
		return !slices.ContainsFunc(u.Labels(), func(label string) bool { return t.Position(label) < 0 })
	case t.Bits() > 0 && u.Bits() > 0:
		return t.Bits() >= u.Bits()
	case t.IsInt():
		return u.Scale == 0 && u.wholeDigits() < t.wholeDigits()
	case t.Precision == 0:
		return true
	case t.IsNumber():
		return t.Scale >= u.Scale && t.wholeDigits() >= u.wholeDigits()
	}
	return u.Precision > 0 && t.Precision >= u.Precision && t.Scale >= u.Scale
}

// Exceeds reports whether t is of the family of u, and has values that u does not hold.
func (t Type) Exceeds(u Type) bool { return SameFamily(t, u) && !u.Holds(t) }

// Supersedes reports whether t is in the same family as u, and queries can give different results if they read values
// of t as u. That happens if t exceeds u, and also if t computes or writes values differently.
func (t Type) Supersedes(u Type) bool {
	if !u.Holds(t) {
		return SameFamily(t, u)
	}
	t, u = t.Elem(), u.Elem()
	switch {
	case t.IsInt() && u.IsInt():
		return false
	case t.IsNumber():
		return t.Kind != u.Kind || u.Scale != Varying && t.Scale != u.Scale
	}
	return t.Kind == "bpchar" && u.Precision > t.Precision // u would pad the values with more spaces
}

// wholeDigits returns the most digits that an exact number has before the point.
func (t Type) wholeDigits() int {
	switch {
	case t.IsInt():
		return int(math.Ceil(float64(t.Bits()-1) * math.Log10(2)))
	case t.Precision == 0:
		return math.MaxInt
	}
	return t.Precision - t.Scale
}
