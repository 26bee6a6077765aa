package exec

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// The master of a cluster has only the number of the rows that a batch writes.
func TestRowsThatSlotsStoreMakeBatchesLarge(t *testing.T) {
	const records = 4 * minStored
	// If a third of the records leave a row, each row has more than a third of a record's bytes.
	for written, want := range map[int64]bool{records: true, records / 3: false, 10: false} {
		p := &planner{env: &env{plan: new(plan.Plan), remote: new(remote.Dispatcher)}}
		NewBudget(0, 0, 0).Bound(&p.cfg)
		res := &compute.Result{Job: new(compute.Job), Tasks: []compute.Task{{TaskOutput: new(exchange.TaskOutput)}}}
		res.Job.Batch = &batch.Batch{Txid: 1, Ranges: make([]batch.Range, 1)}
		res.Tasks[0].Input.Bytes, res.Counts.Read = 400*records, records
		res.Sets = []*state.WriteSet{{State: "table", Writes: written}}
		p.observe(res, 50*records)
		if p.backlog.large.Load() != want {
			t.Errorf("with %d rows written, large batches: %t", written, !want)
		}
	}
}

func TestAllSlotsOfAWorkerStayWithinItsShareOfMemory(t *testing.T) {
	const slots = 12
	for _, limit := range []int64{1 << 30, 2 << 30, 64 << 30} {
		b := NewBudget(limit, 0, 0)
		cache, memTable := b.OfSlot(slots)
		if slots*cache > limit/16 || slots*memTable*pebblestate.MemTables > limit/16 || cache < b.Cache/slots || memTable < b.MemTable/slots {
			t.Errorf("under %d MiB, a slot has a cache of %d bytes and memtables of %d", limit>>20, cache, memTable)
		}
	}
}

func TestCachesUseTheMemoryThatTheLimitAllows(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ limit, asked, start, most, resident int64 }{
		{256 * mib, 0, 16 * mib, 16 * mib, 0},
		{8192 * mib, 0, 48 * mib, 512 * mib, 960 * mib},
		{8192 * mib, 4 * mib, 4 * mib, 4 * mib, 0},
		{0, 0, 48 * mib, 48 * mib, 0},
	} {
		b := NewBudget(c.limit, c.asked, 0)
		if b.Cache != c.start || max(b.Cache, b.MaxCache) != c.most || b.Resident != c.resident {
			t.Errorf("the budget is %+v, want %+v", b, c)
		}
	}
}
