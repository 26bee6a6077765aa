package losses

import (
	"strings"
	"testing"
)

// The rollback gives revenue the query of the operator that has been kept for its twin.
func TestRollbackBesideAReturningTwin(t *testing.T) {
	for name, filter := range map[string]string{"unchanged": "> 0", "edited": "> 1"} {
		t.Run(name, func(t *testing.T) {
			s := openShop(t, revenueView, view("twin", totals))
			s.define(revenueView)
			s.edit("> 0", "> 5")
			s.must("migrate", "--accept")
			s.sell(sale{"a", 7, 1})
			s.define(revenueView, view("twin", strings.Replace(totals, "> 0", filter, 1)))
			s.must("migrate", "--accept", "--accept-loss", "twin")
			s.sell(sale{"a", 3, 2})
			s.expect("SELECT customer, total FROM revenue", "a,510", "b,20")
			s.expect("SELECT customer, total FROM twin", "a,503", "b,20")
		})
	}
}

// The twin is removed while revenue still uses their operator, so it misses nothing.
func TestTwinReturnsWithTheSharedRows(t *testing.T) {
	s := openShop(t, revenueView, view("twin", totals))
	s.define(revenueView)
	s.must("migrate")
	s.sell(sale{"a", 7, 1})
	s.define(revenueView, view("twin", strings.Replace(totals, "> 0", "> 5", 1)))
	s.must("migrate", "--accept")
	s.sell(sale{"a", 3, 2})
	s.expect("SELECT customer, total FROM revenue", "a,510", "b,20")
	s.expect("SELECT customer, total FROM twin", "a,507", "b,20")
}
