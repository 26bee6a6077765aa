package kafka

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

func TestAddedPartitionJoinsBeforeLaterRecordsArePlanned(t *testing.T) {
	t.Parallel()
	for name, role := range map[string]role{"one process": whole, "a cluster's master": planning} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := fakeCluster(t)
			c.create("busy", 1, nil)
			c.create("grown", 1, nil)
			cfg := c.config("busy", "grown")
			cfg.DiscoverEvery = time.Hour
			e, err := New("src", cfg, emitter.Env{EventTime: true})
			if err != nil {
				t.Fatal(err)
			}
			e.role = role
			s := &source{Emitter: e, t: t}
			t.Cleanup(s.close)
			starts, err := s.Open(t.Context(), nil, true)
			if err != nil {
				t.Fatal(err)
			}
			s.Admit(starts)
			busy, added := part("busy", 0), part("grown", 1)
			s.atEnd(busy, 0)

			c.grow("grown", 2)
			c.produce("grown", 1, "earlier")
			c.produce("busy", 0, "later")
			s.eventually("the later record is fetched", func() bool { return s.status(busy).End == 1 })
			starts = s.Discovered()
			if len(starts) != 1 || starts[0].Partition != added || starts[0].Next != 0 {
				t.Fatalf("discovered %v", starts)
			}
			if r, ok := s.Plan(busy, 0, emitter.Limit{}); ok {
				t.Fatalf("%v is planned before the added partition has joined", r)
			}
			s.Admit(starts)
			s.planTo(busy, 0, 1, emitter.Limit{})
			s.planTo(added, 0, 1, emitter.Limit{})
		})
	}
}

func TestListingsAreSpacedOutUnlessThereIsABacklog(t *testing.T) {
	for name, c := range map[string]struct {
		partitions   int32
		unread, open int64
		isolation    Isolation
		full         bool
		want         time.Duration
	}{
		"few partitions":       {partitions: 20, want: time.Millisecond},
		"many partitions":      {partitions: 1000, want: 50 * time.Millisecond},
		"the longest pause":    {partitions: 20_000, want: maxWait},
		"a backlog":            {partitions: 1000, unread: 1},
		"an open transaction":  {partitions: 1000, open: 1, want: 50 * time.Millisecond},
		"its records are read": {partitions: 1000, open: 1, isolation: ReadUncommitted},
		"a buffer is full":     {partitions: 1000, full: true},
	} {
		p := &partition{lso: c.unread, hw: c.unread + c.open}
		f := fetcher{e: &Emitter{cfg: Config{Isolation: c.isolation}, partitions: map[batch.Partition]*partition{}}}
		for number := range c.partitions {
			f.e.partitions[batch.Partition{Number: number}] = p
		}
		synctest.Test(t, func(t *testing.T) {
			f.e.ctx = t.Context()
			began := time.Now()
			f.pace(survey{wants: []want{{p: p}}, all: !c.full}, true)
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: the pause is %s, want %s", name, got, c.want)
			}
		})
	}
}
