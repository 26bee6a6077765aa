package remote

import (
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

func TestASlotGetsTheEarlierLookups(t *testing.T) {
	first, second := batch.Partition{Source: "s", Topic: "a"}, batch.Partition{Source: "s", Topic: "b"}
	sent := &compute.Job{
		Batch:   &batch.Batch{Txid: 1, Ranges: []batch.Range{{Partition: first, End: 1}, {Partition: second, End: 1}}},
		Lookups: compute.EarlierLookups{Unknown: map[batch.Partition]string{second: "IDs"}, Complete: true},
	}
	in := enc.NewReader(appendJob(nil, sent, new(watermark.Times)))
	got, _, _ := readJob(in, nil)
	if err := in.Done(); err != nil || !reflect.DeepEqual(got.Lookups, sent.Lookups) {
		t.Errorf("%+v, %v", got.Lookups, err)
	}
}
