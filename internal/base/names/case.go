package names

import (
	"fmt"
	"slices"
	"strings"
)

// SameButCase reports whether two names are equal apart from their case. Letters whose cases differ in length, such as k
// and the Kelvin sign, are not equal, so that a decoder can rule out most names by their length.
func SameButCase(a, b string) bool { return len(a) == len(b) && strings.EqualFold(a, b) }

// Match returns the name under which the data has a wanted field. That is the field's own name if the data has it, or
// else the one that differs only in case, or else the one with the same words, by Snake. A name that another wanted field
// matches better does not count. Match returns the own name if there is none, and also an error if there are several.
func Match(field string, inData, wanted []string) (string, error) {
	if slices.Contains(inData, field) {
		return field, nil
	}
	match, err := onlyMatch(field, inData, func(name string) bool {
		return SameButCase(name, field) && !slices.Contains(wanted, name)
	})
	if match != field || err != nil {
		return match, err
	}
	words := Snake(field)
	return onlyMatch(field, inData, func(name string) bool {
		isTaken := func(other string) bool { return SameButCase(name, other) }
		return Snake(name) == words && !slices.ContainsFunc(wanted, isTaken)
	})
}

// onlyMatch implements Match for one rule.
func onlyMatch(field string, inData []string, matches func(name string) bool) (string, error) {
	match := field
	for _, name := range inData {
		if name == match || !matches(name) {
			continue
		}
		if match != field {
			return field, fmt.Errorf("field %s could be %s or %s; spell it as the data does", field, match, name)
		}
		match = name
	}
	return match, nil
}

// Similar reports whether two names differ at most in case, or have the same words.
func Similar(a, b string) bool { return SameButCase(a, b) || Snake(a) == Snake(b) }
