package workload

import (
	"encoding/json"
	"testing"
)

// The reservations are 100 ms apart here, so that a short input includes late confirmations.
func TestPaymentsMatchTheirTotals(t *testing.T) {
	type event struct {
		ID              string
		Confirms        bool
		Shop, Cents, Ms int64
	}
	g := NewGenerator(Spec{Kind: Payments, Partitions: 4})
	waiting := map[string]event{}
	totals := map[string]Total{}
	settle := func(e event, confirmed bool) {
		key := OutcomeKey(e.Shop, confirmed)
		totals[key] = Total{totals[key].Count + 1, totals[key].Sum + e.Cents}
		delete(waiting, e.ID)
	}
	late := 0
	for g.i < 2*PaymentTimeout.Milliseconds() {
		if _, confirms := g.payments.scheduled[firstMilli+g.i]; !confirms && g.i%100 != 0 {
			g.i++
			continue
		}
		record, _ := g.Next(nil)
		var e event
		if err := json.Unmarshal(record, &e); err != nil {
			t.Fatal(err)
		}
		switch {
		case !e.Confirms:
			waiting[e.ID] = e
		case e.Ms-waiting[e.ID].Ms < PaymentTimeout.Milliseconds():
			settle(waiting[e.ID], true)
		default:
			late++
		}
	}
	for _, e := range waiting { // order: they are added up
		settle(e, false)
	}
	var c Check
	for key, total := range totals { // order: the digest is a sum
		c.Add(key, total)
	}
	if got, want := g.Expected(), c.Expected(g.i); got != want || late == 0 {
		t.Errorf("the generator expects %+v; the records have %+v, and %d late confirmations", got, want, late)
	}
}
