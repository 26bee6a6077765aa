package kafka

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// fetchTraffic counts the bytes of a client's fetch requests and responses.
type fetchTraffic struct{ bytes atomic.Int64 }

func (f *fetchTraffic) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if key == kmsg.Fetch.Int16() {
		f.bytes.Add(int64(e2e.BytesWritten + e2e.BytesRead))
	}
}

// idlePartitionsCostNoTraffic reads single records of a wide topic. A full fetch takes about 70 bytes a partition.
func idlePartitionsCostNoTraffic(t *testing.T, c *cluster) {
	const partitions, records = 40, 30
	c.create("wide", partitions, nil)
	traffic := &fetchTraffic{}
	cfg := c.config("wide")
	cfg.Opts = []kgo.Opt{kgo.WithHooks(traffic)}
	var fetches atomic.Int64
	cfg.Opts = append(cfg.Opts, kgo.WithHooks(onFetch(func(int32) { fetches.Add(1) })))
	s := open(t, cfg)
	for n := range int32(partitions) {
		s.eventually("end", func() bool { return s.status(part("wide", n)).AtEnd })
	}
	traffic.bytes.Store(0)
	fetches.Store(0)
	for i := range int32(records) {
		c.produce("wide", i%7, fmt.Sprint(i))
		values, _ := s.read(part("wide", i%7), int64(i/7), 1)
		equalValues(t, "record", values, []string{fmt.Sprint(i)})
	}
	if each := traffic.bytes.Load() / fetches.Load(); each > 20*partitions {
		t.Errorf("a fetch takes %d bytes for %d partitions, of which one has a record", each, partitions)
	}

	// The broker reports nothing about an idle partition that is planned from the same offset again.
	idle := part("wide", partitions-1)
	s.Plan(idle, 1, emitter.Limit{})
	s.Plan(idle, 0, emitter.Limit{})
	s.eventually("end after a rewind", func() bool { return s.status(idle).AtEnd })
}

// onFetch is called with the broker of each fetch request.
type onFetch func(broker int32)

func (f onFetch) OnBrokerWrite(b kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Fetch.Int16() {
		f(b.NodeID)
	}
}

func TestEvictedSessionIsReplacedSilently(t *testing.T) {
	t.Parallel()
	c := fakeCluster(t, kfake.SeedTopics(2, "t"))
	var evictions atomic.Int64
	c.fake.ControlKey(kmsg.Fetch.Int16(), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		if kreq.(*kmsg.FetchRequest).SessionEpoch != 2 {
			return nil, nil, false
		}
		resp := kreq.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = []*kerr.Error{kerr.FetchSessionIDNotFound, kerr.InvalidFetchSessionEpoch}[evictions.Add(1)%2].Code
		return resp, nil, true
	})
	s := open(t, c.config("t"))
	for i := range int64(10) {
		c.produce("t", 1, "v")
		s.read(part("t", 1), i, 1)
		if err := s.status(part("t", 0)).Err; err != nil {
			t.Fatal(err)
		}
	}
	if evictions.Load() < 2 {
		t.Errorf("%d sessions were evicted", evictions.Load())
	}
}

// rackReaders open an emitter, and return the function with which it reads the record at an offset of partition 0.
var rackReaders = map[string]func(*testing.T, Config) func(offset int64) []string{
	"one process": func(t *testing.T, cfg Config) func(int64) []string {
		s := open(t, cfg)
		return func(offset int64) []string {
			values, _ := s.read(part("t", 0), offset, 1)
			return values
		}
	},
	"worker": func(t *testing.T, cfg Config) func(int64) []string {
		s := openReader(t, cfg)
		return func(offset int64) []string {
			return s.values(batch.Range{Partition: part("t", 0), Start: offset, End: offset + 1})
		}
	},
}

func TestFetchFromTheReplicaInTheRack(t *testing.T) {
	t.Parallel()
	for name, reader := range rackReaders {
		t.Run(name, func(t *testing.T) { t.Parallel(); fetchFromTheReplica(t, reader) })
	}
}

func fetchFromTheReplica(t *testing.T, reader func(*testing.T, Config) func(int64) []string) {
	c, n := three(t, "t") // partition 0 is led by broker 0
	c.fake.SetFollowers("t", 0, []int32{1})
	for p := range int32(3) {
		if err := c.fake.MoveTopicPartition("t", p, 0); err != nil {
			t.Fatal(err)
		}
	}
	var fromReplica atomic.Int64
	c.fake.ControlKey(kmsg.Fetch.Int16(), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		req := kreq.(*kmsg.FetchRequest)
		if c.fake.CurrentNode() == 1 {
			fromReplica.Add(1)
			return nil, nil, false
		}
		// The leader redirects partition 0 for the rack of broker 1.
		for _, rt := range req.Topics {
			for _, rp := range rt.Partitions {
				if rp.Partition == 0 && req.Rack == "b" {
					p := kmsg.NewFetchResponseTopicPartition()
					p.PreferredReadReplica, p.HighWatermark = 1, rp.FetchOffset
					resp := req.ResponseKind().(*kmsg.FetchResponse)
					resp.Topics = []kmsg.FetchResponseTopic{{TopicID: rt.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}}}
					return resp, nil, true
				}
			}
		}
		return nil, nil, false
	})
	cfg := c.config("t")
	cfg.Rack, cfg.Brokers = "b", c.addrs[:1]
	read := reader(t, cfg)
	c.produce("t", 0, "near")
	equalValues(t, "from the replica", read(0), []string{"near"})
	if fromReplica.Load() == 0 {
		t.Error("nothing was fetched from the replica")
	}

	// The leader still prefers a replica that the client cannot reach.
	for _, l := range n.listeners {
		if _, port, _ := net.SplitHostPort(c.addrs[1]); port == fmt.Sprint(l.Addr().(*net.TCPAddr).Port) {
			l.setDown(true)
		}
	}
	c.produce("t", 0, "far")
	equalValues(t, "from the leader", read(1), []string{"far"})
}
