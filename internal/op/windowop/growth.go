package windowop

import "github.com/tridentd/tridentd/internal/plan"

// Grows implements plan.Growing. The number of rows that a key has had is never dropped.
func (*Count) Grows(keyed bool) string { return plan.GrowsWithKeys(keyed) }
