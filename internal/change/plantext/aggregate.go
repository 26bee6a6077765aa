package plantext

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/state"
)

// Aggregate is the step that declares the aggregates of a state, in YAML or for the measures of Go:
//
//	aggregate NAME = CALL, NAME = CALL...{, ttl ...}
//	aggregate NAME FUNCTION(TYPE), NAME FUNCTION(TYPE)... GROUPING
type Aggregate struct {
	// Calls has an element for each column. They are empty in Go, where the arguments are functions.
	Calls []string
	// Options is the rest of the step.
	Options string
}

const (
	aggregateMark    = "aggregate "
	aggregateTTLMark = ", ttl "
)

// Measures encodes the aggregates of a step in Go.
func Measures(columns []state.Column) string {
	var parts []string
	for _, c := range columns {
		parts = append(parts, fmt.Sprintf("%s %s(%s)", c.Name, c.Agg, c.Type))
	}
	return strings.Join(parts, ", ")
}

// ParseAggregate decodes the step of a state with the given value columns. Text of an unknown form stays in Options.
func ParseAggregate(step string, columns []state.Column) Aggregate {
	a := Aggregate{Calls: make([]string, len(columns)), Options: step}
	if grouping, ok := strings.CutPrefix(step, aggregateMark+Measures(columns)); ok {
		a.Options = grouping
		return a
	}
	rest := ", " + strings.TrimPrefix(step, aggregateMark)
	var calls []string
	for _, c := range columns {
		previous, after, ok := strings.Cut(rest, ", "+c.Name+" = ")
		if !ok {
			return a
		}
		calls = append(calls, previous)
		rest = after
	}
	last, ttl, _ := strings.Cut(rest, aggregateTTLMark)
	return Aggregate{Calls: append(calls, last)[1:], Options: ttl}
}
