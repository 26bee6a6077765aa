package plantext

import (
	"slices"
	"strings"
)

// ReadsResults reports whether a step in Go reads the results of a state:
//
//	WHAT of STATE
func ReadsResults(step, state string) bool { return strings.HasSuffix(step, " of "+state) }

// SinkNames reports whether the description of a sink names a state in its input. In YAML, INPUT lists the streams that
// the sink reads. In Go, it lists all steps from the sources on.
//
//	TARGET from INPUT
func SinkNames(description, state string) bool {
	_, input, _ := strings.Cut(description, " from ")
	isSeparator := func(r rune) bool { return r == ' ' || r == ',' }
	return slices.Contains(strings.FieldsFunc(input, isSeparator), state)
}
