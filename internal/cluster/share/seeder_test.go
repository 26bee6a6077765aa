package share

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
)

// fetchSeed returns the rows that a slot gets. It fails the test if one arrives twice.
func fetchSeed(c *cluster, generation uint64, slot int, ask func(context.Context, []byte) ([]byte, error)) rows {
	got := rows{"counts": {}, "nodes": {}}
	q := request{op: opSeed, at: pebblestate.Point{Generation: generation, Txid: c.last.Txid}, slot: slot}
	for p := (page{more: true}); p.more; q.cursor = p.next {
		reply, err := ask(c.t.Context(), q.encode())
		if err == nil {
			p, err = decodeReply(reply)
		}
		if err != nil {
			c.t.Error(err)
			break
		}
		for _, row := range p.rows {
			if _, twice := got[p.state][string(row.Key)]; twice {
				c.t.Errorf("slot %d got key %s of %s twice", slot, row.Key, p.state)
			}
			got[p.state][string(row.Key)] = string(row.Value)
		}
	}
	return got
}

func checkSeed(c *cluster, slot, slots int, got rows) {
	for name, home := range testHomes {
		want := maps.Clone(c.want[name])
		maps.DeleteFunc(want, func(key, _ string) bool { return home([]byte(key))%slots != slot })
		if !maps.Equal(got[name], want) {
			c.t.Errorf("slot %d of %d got %d rows of %s, want %d others", slot, slots, len(got[name]), name, len(want))
		}
	}
}

func TestSeederReadsEachRowOnce(t *testing.T) {
	c := newCluster(t, 1)
	c.commit(c.draw(1000, 3000))
	var read atomic.Int64
	homes := map[string]func([]byte) int{}
	for name, home := range testHomes {
		homes[name] = func(key []byte) int {
			read.Add(1)
			return home(key)
		}
	}
	seeder := NewSeeder(homes)
	ask := func(ctx context.Context, request []byte) ([]byte, error) { return seeder.Serve(ctx, c.master, request) }
	for _, slots := range []int{1, 3, 24} {
		p := placement(uint64(slots), false)
		p.Slots = slots
		c.must(c.master.Place(t.Context(), p))
		var fetching sync.WaitGroup
		for slot := range slots {
			fetching.Go(func() { checkSeed(c, slot, slots, fetchSeed(c, p.Generation, slot, ask)) })
		}
		fetching.Wait()
		checkSeed(c, 0, slots, fetchSeed(c, p.Generation, 0, ask)) // a new owner begins again
		if got, want := int(read.Swap(0)), len(c.want["counts"])+len(c.want["nodes"]); got != want {
			t.Errorf("%d slots: %d rows were read, want %d", slots, got, want)
		}
	}
	seeder.Close()
	q := request{op: opSeed, at: pebblestate.Point{Generation: 24, Txid: c.last.Txid}}
	_, err := ask(t.Context(), q.encode())
	wantError(t, err, batch.Transient, "not seeding")
}

// The second master has other chunks, so the slot continues in the middle of one.
func TestSeedContinuesWithAnotherMaster(t *testing.T) {
	c := newCluster(t, 1)
	c.commit(c.draw(1000, 3000))
	c.must(c.master.Place(t.Context(), placement(1, false)))
	file, err := c.master.NewSpillFile()
	c.must(err)
	c.seeder.pass = newSeedPass(pebblestate.Point{Generation: 1, Txid: c.last.Txid}, testSlots, file)
	c.seeder.pass.chunkBytes = 10_000
	const slot, failover = 1, 3
	requests := 0
	got := fetchSeed(c, 1, slot, func(ctx context.Context, request []byte) ([]byte, error) {
		requests++
		if requests == failover {
			c.seeder.Close()
			c.seeder = NewSeeder(testHomes)
		}
		return c.ask(ctx, request)
	})
	if requests <= failover {
		t.Fatalf("the seed took only %d requests", requests)
	}
	checkSeed(c, slot, testSlots, got)
}
