package safetext

import (
	"bytes"
	"strconv"
)

// FormulaGuard is the prefix that makes a spreadsheet show a cell as text.
const FormulaGuard = "'"

// StartsFormula reports whether a spreadsheet takes a CSV cell for a formula: it starts with =, +, - or @, possibly
// after white space.
func StartsFormula[T string | []byte](cell T) bool {
	for i := range len(cell) {
		switch cell[i] {
		case '=', '+', '-', '@':
			return true
		case ' ', '\t', '\r', '\n':
		default:
			return false
		}
	}
	return false
}

// IsFormula is StartsFormula for a cell whose type is not known. It leaves out negative numbers and infinities.
func IsFormula(cell []byte) bool {
	if !StartsFormula(cell) || string(cell) == "+Inf" || string(cell) == "-Inf" {
		return false
	}
	if cell[0] != '-' || len(bytes.TrimLeft(cell, "0123456789.eE+-")) > 0 {
		return true
	}
	_, err := strconv.ParseFloat(string(cell), 64)
	return err != nil
}
