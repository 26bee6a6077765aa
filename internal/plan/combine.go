package plan

import (
	"slices"

	"github.com/tridentd/tridentd/state"
)

// Combiner returns a function with which each slot of a cluster may merge its own deltas before it sends them. It
// returns nil unless the exchange has very few keys, and its results depend neither on the order of deltas nor on their
// grouping.
func (e *Exchange) Combiner() MergeFunc {
	rows := e.Rows()
	if rows == nil || rows.Schema.Window != nil || slices.ContainsFunc(rows.Schema.Key, hasManyValues) {
		return nil
	}
	if p := e.Process(); p != nil {
		return p.Combine
	}
	if len(rows.Schema.Values) == 0 || slices.ContainsFunc(rows.Schema.Values, dependsOnOrder) {
		return nil
	}
	return e.Merger()
}

// hasManyValues reports whether a key column is anything but a boolean, which is the key of a global aggregate in Go.
func hasManyValues(key state.Column) bool { return key.Type != "bool" }

func dependsOnOrder(c state.Column) bool {
	switch c.Agg {
	case "count", "count_if":
		return false
	case "sum", "avg":
		return c.Type != "int" && c.Type != "decimal"
	case "min", "max": // other types have equal values that differ, such as 1.0 and 1.00
		return c.Type != "int" && c.Type != "string" && c.Type != "timestamp"
	}
	return true
}
