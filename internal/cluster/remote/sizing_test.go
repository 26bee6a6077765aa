package remote

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
)

func TestLaterBatchDoesNotReplaceACut(t *testing.T) {
	t.Parallel()
	d := new(Dispatcher)
	read := func(start, end int64, cuts ...cut) {
		tasks := []compute.Task{{TaskOutput: &exchange.TaskOutput{Input: batch.Input{Records: end - start, Bytes: end - start}}}}
		if cuts != nil {
			tasks = nil
		}
		if err := d.sizer.noteRead([]batch.Range{{Start: start, End: end}}, tasks, cuts); (err != nil) != (cuts != nil) {
			t.Fatal(err)
		}
	}
	expect := func(from, want int64) {
		t.Helper()
		if got := d.Bound(batch.Partition{}, from, emitter.Limit{Records: 100, Bytes: 1000}).Records; got != want {
			t.Errorf("%d records from offset %d, want %d", got, from, want)
		}
	}
	read(0, 100, cut{offset: 40, fitting: 30, recordBytes: 200})
	read(100, 200)
	read(200, 300, cut{offset: 201, fitting: 1, recordBytes: 900})
	expect(0, 30)
	read(0, 30)
	expect(30, 10)
	expect(40, 5)
	read(40, 45)
	expect(45, 100)
}

func TestArchivedPartitionsLeaveNoSample(t *testing.T) {
	var d Dispatcher
	gone, kept := batch.Partition{Topic: "gone"}, batch.Partition{Topic: "kept"}
	d.sizer.samples = map[batch.Partition]sample{gone: {recordBytes: 1}, kept: {recordBytes: 1}}
	d.Forget([]batch.Partition{gone})
	if _, isKept := d.sizer.samples[kept]; !isKept || len(d.sizer.samples) != 1 {
		t.Errorf("the samples are %v", d.sizer.samples)
	}
}
