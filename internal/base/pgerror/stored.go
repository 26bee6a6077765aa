package pgerror

import "strings"

// storedEndings has the endings of the messages that stores hold. A user's names and values come before the ending.
var storedEndings = []struct {
	code    Code
	endings []string
}{
	{CardinalityViolation, []string{"has more than one row"}},
	{NotNullViolation, []string{"is declared NOT NULL"}},
	{CheckViolation, []string{"of its domain"}},
	{DivisionByZero, []string{"division by zero"}},
	{NumericValueOutOfRange, []string{"int out of range", "integer out of range", ": overflow", ": underflow", " bits"}},
	{InvalidTextRepresentation, []string{"valid integer", "valid number", "point number", "valid boolean", "valid uuid"}},
	{InvalidDatetimeFormat, []string{"23:59:59+01, in the years 1 to 9999", "3 days 04:05:06"}},
	{DatetimeFieldOverflow, []string{"interval out of range", "outside the years 1 to 9999"}},
}

// OfStored returns the code of a common failure that a store holds as a message alone, and DataException for any other.
//
// It serves three released layouts that have no room for a code: the failing rows that earlier releases wrote, the
// checks in stored plans, whose bytes are hashed, and the outcomes of package track in plans without KeepsCodes,
// whose bytes identify a row when it is retracted. A new layout must store the code instead.
func OfStored(message string) Code {
	for _, group := range storedEndings {
		for _, ending := range group.endings {
			if strings.HasSuffix(message, ending) {
				return group.code
			}
		}
	}
	return DataException
}
