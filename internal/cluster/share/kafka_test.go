package share

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// An image is taken at the last applied batch, so the journal must keep the write sets that were prepared after it.
func TestImageInKafkaKeepsPendingWriteSets(t *testing.T) {
	local := kfake.ListenFn(func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") })
	brokers, err := kfake.NewCluster(kfake.NumBrokers(1), local)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(brokers.Close)
	imageKeepsPending(t, brokers.ListenAddrs(), "p", 20, 4)
}

func imageKeepsPending(t *testing.T, brokers []string, pipeline string, writes, size int) {
	c, ctx := newCluster(t, 8), t.Context()
	place := kafkajournal.New(kafka.Config{Brokers: brokers, Timeout: time.Minute})
	f, err := fabric.HostOf(place).Fabric(fabric.Options{Pipeline: pipeline, Slots: testSlots})
	c.must(err)
	t.Cleanup(f.Close)
	move := func() Restored {
		c.must(c.shares[0].Close())
		cfg := c.config(0)
		cfg.Store.FS = vfs.NewMem()
		cfg.Journal, err = f.Slot(0)
		c.must(err)
		t.Cleanup(func() { _ = cfg.Journal.Close(context.WithoutCancel(ctx)) })
		_, err = cfg.Journal.Acquire(ctx, false)
		c.must(err)
		s, restored, err := Open(ctx, cfg)
		c.must(err)
		c.shares[0] = s
		return restored
	}
	move()
	c.seed(1)
	for range 2 {
		before := c.shares[0].image
		var a attempt
		for c.shares[0].image == before {
			if a.sets != nil {
				c.run(a)
			}
			a = c.draw(writes, size)
			c.prepare(a, 0)
			c.must(c.shares[0].Compact(ctx))
		}
		if r := move(); r.Applied != c.last.Txid || len(r.Pending) != 1 || r.Pending[0] != a.ref {
			t.Fatalf("restored %+v, want txid %d and %+v pending", r, c.last.Txid, a.ref)
		}
		c.prepare(a, 1)
		c.prepare(a, 2)
		c.commit(a)
		for _, s := range c.shares {
			c.must(s.Apply(ctx, a.ref))
		}
		c.check(c.snapshot(c.master), c.want)
	}
}
