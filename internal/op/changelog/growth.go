package changelog

import (
	"github.com/tridentd/tridentd/internal/plan"
)

// This file implements plan.Growing. Retractor is left out, because it grows only as its producers do.

const growsWithRows = "grows with the number of input rows"

// growth says what the accumulators of functions grow with.
func growth(functions []Function, keyed bool) string {
	for _, f := range functions {
		if _, ordered := newAccumulator(f).(*ordered); ordered || f.Name == "collect" {
			return "grows with the number of keys and values, because " + f.Name + "() keeps every value"
		}
	}
	return plan.GrowsWithKeys(keyed)
}

// Grows implements plan.Growing.
func (o *aggregate) Grows(keyed bool) string {
	if o.TTL > 0 {
		return ""
	}
	return growth(o.Functions, keyed)
}

// Grows implements plan.Growing.
func (o *Dedup) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed && o.TTL == 0) }

// Grows implements plan.Growing.
func (*History) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed) }

// Grows implements plan.Growing.
func (o *Join) Grows(bool) string {
	if o.TTL > 0 {
		return ""
	}
	return growsWithRows
}

// Grows implements plan.Growing.
func (*AppendJoin) Grows(bool) string { return growsWithRows }

// Grows implements plan.Growing.
func (o *Seen) Grows(bool) string {
	if o.Window != nil {
		return ""
	}
	return "grows with the number of keys and values, because count_distinct() keeps every value"
}

// Grows implements plan.Growing.
func (o *TopN) Grows(keyed bool) string {
	if o.AppendOnly {
		return plan.GrowsWithKeys(keyed)
	}
	return growsWithRows
}

// Grows implements plan.Growing.
func (*Over) Grows(bool) string { return growsWithRows }

// Grows implements plan.Growing.
func (o *TimeOver) Grows(keyed bool) string {
	if o.values.Cumulative() {
		return growth(o.values.Functions, keyed)
	}
	return plan.GrowsWithKeys(keyed && !o.forgets())
}

// Grows implements plan.Growing. Otherwise the state grows only as its producers do.
func (o *Upsert) Grows(keyed bool) string {
	if o.Windows {
		return "grows with the number of windows, because it keeps the rows of closed ones"
	}
	return plan.GrowsWithKeys(keyed && o.AppendOnly)
}
