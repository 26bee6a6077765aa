package share

import (
	"context"
	"errors"
	"testing"

	"github.com/tridentd/tridentd/pebblestate"
)

func TestASlotStopsAScanThatIsCancelled(t *testing.T) {
	c := newCluster(t, 5)
	c.seed(1)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	q := request{
		op: opScan, at: pebblestate.Point{Generation: 1}, cursor: cursor{state: "counts"},
		access: pebblestate.Points, ranges: []pebblestate.Range{{From: []byte("a1")}}, limit: 1,
	}
	if _, err := c.shares[0].Serve(cancelled, q.encode()); !errors.Is(err, context.Canceled) {
		t.Errorf("the scan ends with %v", err)
	}
}
