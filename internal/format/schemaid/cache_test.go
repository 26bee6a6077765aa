package schemaid

import (
	"context"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestACachedSchemaCostsNoAllocation(t *testing.T) {
	var cache Cache[string]
	cache.SetLookups(&Lookups{Topic: "t"})
	r := &batch.Record{Value: []byte("\x00\x00\x00\x00\x01")}
	loads := 0
	allocs := testing.AllocsPerRun(100, func() {
		subject := cache.Get(r, r.Value, func(ctx context.Context, _ []byte) (string, bool) {
			loads++
			return RequestOf(ctx).Subject(), true
		})
		if subject != "t-value" {
			t.Fatalf("the subject is %q", subject)
		}
	})
	if allocs > 0 || loads != 1 {
		t.Errorf("%v allocations for each record, and %d loads", allocs, loads)
	}
}
