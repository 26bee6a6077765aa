package kafka

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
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

// consumer applies batches as the engine does: range after range.
type consumer struct {
	*source
	at      map[batch.Partition]batch.Position
	latest  map[string]int64 // the greatest timestamp of each key
	records int
	// disordered counts the records that have come after a later one of their key.
	disordered int
	batches    int
	isMerged   bool // the last batch was
}

func newConsumer() *consumer {
	return &consumer{at: map[batch.Partition]batch.Position{}, latest: map[string]int64{}}
}

// start opens a new emitter at the consumer's positions.
func (c *consumer) start(t *testing.T, cfg Config, as role) {
	t.Helper()
	if c.source != nil {
		c.close()
	}
	e, err := New("src", cfg, emitter.Env{OrderMatters: true})
	if err != nil {
		t.Fatal(err)
	}
	e.role = as
	c.source = &source{Emitter: e, t: t}
	t.Cleanup(c.source.close)
	var saved []batch.Position
	for _, at := range c.at {
		saved = append(saved, at)
	}
	starts, err := e.Open(t.Context(), saved, len(saved) == 0)
	if err != nil {
		t.Fatal(err)
	}
	c.admit(starts)
}

func (c *consumer) admit(starts []batch.Position) {
	for _, at := range starts {
		c.at[at.Partition] = at
	}
	c.Admit(starts)
}

// plan returns the ranges of the next batch.
func (c *consumer) plan(limit int64) (ranges []batch.Range) {
	c.t.Helper()
	c.admit(c.Discovered())
	for _, p := range c.Partitions() {
		if r, ok := c.Plan(p, c.at[p].Next, emitter.Limit{Records: limit}); ok {
			ranges = append(ranges, r)
		}
	}
	if len(ranges) == 0 {
		return nil
	}
	ranges, isMerged, err := c.Merge(c.t.Context(), ranges)
	if err != nil {
		c.t.Fatal(err)
	}
	c.isMerged = isMerged
	return ranges
}

// step applies the next batch. Like the engine, it plans again only after a signal.
func (c *consumer) step(limit int64) {
	c.t.Helper()
	ranges := c.plan(limit)
	deadline := time.After(patience)
	for ; len(ranges) == 0; ranges = c.plan(limit) {
		select {
		case <-c.Ready():
		case <-deadline:
			c.t.Fatalf("no batch after %d records; status %+v", c.records, c.Status())
		}
	}
	for _, r := range ranges {
		err := c.Read(c.t.Context(), r, func(chunk *batch.Chunk) error {
			for _, rec := range chunk.Records {
				if rec.Timestamp < c.latest[string(rec.Key)] {
					c.disordered++
				}
				c.latest[string(rec.Key)] = max(c.latest[string(rec.Key)], rec.Timestamp)
				c.records++
			}
			return nil
		})
		if err != nil {
			c.t.Fatal(err)
		}
		c.at[r.Partition] = r.Position()
	}
	c.batches++
	c.Ack(batch.Txid(c.batches), ranges)
}

func (c *consumer) readInOrder(records int, limit int64) {
	c.t.Helper()
	for c.records < records {
		c.step(limit)
	}
	if c.disordered > 0 {
		c.t.Errorf("%d of %d records came after a later one of their key", c.disordered, c.records)
	}
}

var longAgo = time.Now().Add(-48 * time.Hour)

func keyedAt(topic string, partition, key, second int) *kgo.Record {
	return &kgo.Record{
		Topic: topic, Partition: int32(partition), Key: fmt.Append(nil, key), Value: []byte("v"),
		Timestamp: longAgo.Add(time.Duration(second) * time.Second),
	}
}

// growing returns a record for each second, of a topic that has 2, then 3 and then 5 partitions for 600 seconds each.
// Three producers own the keys, and learn of the new partitions at different times.
func growing(topic string, rng *rand.Rand) (all []*kgo.Record) {
	for second := range 1800 {
		key := rng.IntN(60)
		known := max(second-key%3*100, 0)
		all = append(all, keyedAt(topic, key/3%[]int{2, 3, 5}[known/600], key, second))
	}
	return all
}

func keysStayInOrderWhileATopicGrows(t *testing.T, c *cluster) {
	c.create("moving", 5, nil)
	records := growing("moving", rand.New(rand.NewPCG(1, 1)))
	c.send(c.cl, records...)
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(2, seed))
		as := []role{whole, planning}[seed%2]
		limit := []int64{0, 20, 250}[seed/2]
		reader := newConsumer()
		reader.start(t, c.config("moving"), as)
		for reader.records < len(records) {
			switch rng.IntN(8) {
			case 0:
				reader.start(t, c.config("moving"), as)
			case 1:
				reader.plan(limit) // the engine drops this batch
			}
			reader.step(limit)
		}
		reader.readInOrder(len(records), limit)
		if limit == 20 && reader.isMerged {
			t.Error("the partitions are still merged long after the last one has begun")
		}
		reader.close()
	}
}

func TestKeysMoveBetweenOldPartitionsWhileTheNewOneIsEmpty(t *testing.T) {
	t.Parallel()
	for name, isStopped := range map[string]bool{"during a run": false, "between runs": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := fakeCluster(t, kfake.SeedTopics(2, "t"))
			c.send(c.cl, keyedAt("t", 0, 1, 0), keyedAt("t", 1, 2, 0))
			reader := newConsumer()
			reader.start(t, c.config("t"), whole)
			reader.readInOrder(2, 1)
			if isStopped {
				reader.close()
			}
			c.grow("t", 3)
			c.connect() // the former producer would repeat its sequence numbers
			c.send(c.cl, keyedAt("t", 1, 3, 5000), keyedAt("t", 0, 3, 5001))
			if isStopped {
				reader.start(t, c.config("t"), whole)
			}
			reader.eventually("both records", func() bool { return reader.status(part("t", 1)).End == 2 })
			reader.readInOrder(4, 1)
		})
	}
}

func TestKeysHaveMovedBeforeTheFirstRunWhileTheNewPartitionIsEmpty(t *testing.T) {
	t.Parallel()
	c := fakeCluster(t, kfake.SeedTopics(3, "t"))
	c.send(c.cl, keyedAt("t", 0, 1, 0), keyedAt("t", 1, 2, 0), keyedAt("t", 1, 3, 5000), keyedAt("t", 0, 3, 5001))
	reader := newConsumer()
	reader.start(t, c.config("t"), whole)
	reader.readInOrder(4, 1)
}

func TestAnEmptyPartitionInTheMiddleStartsNoMerge(t *testing.T) {
	t.Parallel()
	c, _ := three(t, "t")
	for second := range 20 {
		c.send(c.cl, keyedAt("t", second%2*2, second%2, second))
	}
	reader := newConsumer()
	for _, records := range []int{16, 20} { // the first run, and a further one
		reader.start(t, c.config("t"), whole)
		reader.readInOrder(records, 1)
		if reader.isMerged {
			t.Errorf("the partitions are still merged after %d records", reader.records)
		}
	}

	reader.close()
	c.breakBroker(2)
	now := keyedAt("t", 0, 0, 0)
	now.Timestamp = time.Now()
	c.send(c.cl, now)
	reader.start(t, c.config("t"), whole)
	reader.readInOrder(21, 0)
}

func TestTheFirstRecordOfAnEmptyPartitionStartsAMerge(t *testing.T) {
	t.Parallel()
	c := fakeCluster(t, kfake.SeedTopics(2, "t"))
	for key := range 20 {
		c.send(c.cl, keyedAt("t", 0, key, key))
	}
	reader := newConsumer()
	reader.start(t, c.config("t"), whole)
	reader.readInOrder(5, 1)
	c.send(c.cl, keyedAt("t", 1, 19, 100))
	reader.eventually("the record", func() bool { return reader.status(part("t", 1)).End == 1 })
	reader.readInOrder(21, 1)
}

func TestOneTimestampOutOfOrderDoesNotReverseAMerge(t *testing.T) {
	t.Parallel()
	const hour = 3600
	for name, test := range map[string]struct {
		from, to int // the keys move between these partitions
		in, at   int // the partition and the time of the outlier
	}{
		"a later one before the old records":   {from: 0, to: 1, in: 0, at: 9 * hour},
		"the same, toward a lower partition":   {from: 1, to: 0, in: 1, at: 9 * hour},
		"an earlier one after the new records": {from: 0, to: 1, in: 1, at: -9 * hour},
		"that too toward a lower partition":    {from: 1, to: 0, in: 0, at: -9 * hour},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := fakeCluster(t, kfake.SeedTopics(2, "t"))
			records := []*kgo.Record{keyedAt("t", test.from, 100, 0)}
			for key := range 20 {
				records = append(records, keyedAt("t", test.from, key, hour+key), keyedAt("t", test.to, key, 2*hour+key))
			}
			index := len(records)
			if test.in == test.from {
				index = 1
			}
			records = slices.Insert(records, index, keyedAt("t", test.in, 101, test.at))
			c.send(c.cl, records...)
			for _, limit := range []int64{0, 5} {
				reader := newConsumer()
				reader.start(t, c.config("t"), whole)
				reader.readInOrder(len(records), limit)
			}
		})
	}
}

func TestManyKeysMoveOneAfterAnother(t *testing.T) {
	t.Parallel()
	for name, directions := range map[string]int{"in one direction": 1, "in both directions": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := fakeCluster(t, kfake.SeedTopics(3, "t"))
			records := []*kgo.Record{keyedAt("t", 2, -1, 1000)} // the youngest partition
			for key := range 3 * slowCuts {
				to := key % directions
				records = append(records, keyedAt("t", 1-to, key, 2*key), keyedAt("t", to, key, 2*key+1))
			}
			c.send(c.cl, records...)
			reader := newConsumer()
			reader.start(t, c.config("t"), whole)
			reader.readInOrder(len(records), 0)
		})
	}
}

func TestKeysMoveAfterTheirFirstRecordsHaveExpired(t *testing.T) {
	t.Parallel()
	c := fakeCluster(t, kfake.SeedTopics(5, "t"))
	c.send(c.cl, growing("t", rand.New(rand.NewPCG(1, 1)))...)
	c.deleteBelow("t", 0, 100)
	c.deleteBelow("t", 4, 10)
	reader := newConsumer()
	reader.start(t, c.config("t"), whole)
	reader.readInOrder(1800-110, 100)
}

func TestKeysMoveToAPartitionThatIsAddedDuringABacklog(t *testing.T) {
	t.Parallel()
	c := fakeCluster(t, kfake.SeedTopics(2, "t"))
	for key := range 20 {
		c.send(c.cl, keyedAt("t", min(key, 1), key, 0))
	}
	reader := newConsumer()
	cfg := c.config("t")
	cfg.DiscoverEvery = time.Hour
	reader.start(t, cfg, whole)
	reader.step(1)
	c.grow("t", 3)
	c.connect() // the former producer would repeat its sequence numbers
	for key := range 20 {
		c.send(c.cl, keyedAt("t", key%3, key, 1))
	}
	reader.readInOrder(40, 3)
}

func TestALaterTopicFollowsAnExportWithOtherKeys(t *testing.T) {
	t.Parallel()
	c := fakeCluster(t, kfake.SeedTopics(1, "changes", "export"))
	exported := keyedAt("export", 0, 1, 0)
	exported.Key = nil
	c.send(c.cl, exported, keyedAt("changes", 0, 1, 1))
	reader := newConsumer()
	reader.start(t, c.config("changes", "export"), whole)
	reader.step(0)
	if reader.at[part("export", 0)].Next != 1 || reader.records != 1 {
		t.Errorf("the first batch ends at %v", reader.at)
	}
	if st := reader.status(part("changes", 0)); st.AtEnd {
		t.Errorf("the partition that waits could become idle: %+v", st)
	}
	reader.readInOrder(2, 0)
}

func TestAKeyThatKeepsMovingStaysInOrder(t *testing.T) {
	t.Parallel()
	c := fakeCluster(t, kfake.SeedTopics(3, "t"))
	records := []*kgo.Record{keyedAt("t", 2, 1, 2000)} // the youngest partition keeps the merge going
	for second := range 4 * slowRecords {
		records = append(records, keyedAt("t", second%2, 0, second))
	}
	c.send(c.cl, records...)
	reader := newConsumer()
	reader.start(t, c.config("t"), whole)
	reader.readInOrder(len(records), 0)

	cfg := c.config("t")
	cfg.OrderByArrival = true
	reader = newConsumer()
	reader.start(t, cfg, whole)
	for reader.records < len(records) {
		reader.step(0)
	}
	if reader.batches > 5 {
		t.Errorf("%d batches in the order of arrival", reader.batches)
	}
}

func TestAMergeGoesOnWhenWaitingRecordsFillTheBuffer(t *testing.T) {
	t.Parallel()
	const partitions = 12
	c := fakeCluster(t, kfake.SeedTopics(partitions, "t"))
	for second := range 2 * partitions {
		r := keyedAt("t", partitions-1-second/2, 0, second)
		r.Value = []byte(strings.Repeat("x", 100<<10))
		c.send(c.cl, r)
	}
	cfg := c.config("t")
	cfg.FetchMaxBytes = 64 << 10
	cfg.MaxBuffer = 128 << 10
	reader := newConsumer()
	reader.start(t, cfg, whole)
	reader.readInOrder(2*partitions, 0)
}

// breakBroker makes the fetches from a broker fail while the result is true.
func (c *cluster) breakBroker(broker int32) *atomic.Bool {
	isBroken := new(atomic.Bool)
	isBroken.Store(true)
	c.fake.ControlKey(kmsg.Fetch.Int16(), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		c.fake.KeepControl()
		if !isBroken.Load() || c.fake.CurrentNode() != broker {
			return nil, nil, false
		}
		resp := kreq.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = kerr.KafkaStorageError.Code
		return resp, nil, true
	})
	return isBroken
}

func TestAnUnreadablePartitionStopsOthersOnlyDuringAMerge(t *testing.T) {
	t.Parallel()
	c, _ := three(t, "t")
	c.send(c.cl, keyedAt("t", 0, 0, 0), keyedAt("t", 1, 1, 0), keyedAt("t", 1, 2, 9), keyedAt("t", 2, 2, 10))
	isBroken := c.breakBroker(1)
	reader := newConsumer()
	reader.start(t, c.config("t"), whole)
	reader.eventually("outage", func() bool {
		all := reader.Status()
		return all[0].Oldest > 0 && all[1].Err != nil && all[2].Oldest > 0
	})
	for range 3 {
		if ranges := reader.plan(0); len(ranges) > 0 {
			t.Fatalf("%v do not wait for the unreadable partition", ranges)
		}
	}
	isBroken.Store(false)
	reader.readInOrder(4, 0)

	reader.close()
	isBroken.Store(true)
	c.send(c.cl, keyedAt("t", 0, 0, 3600))
	reader.start(t, c.config("t"), whole)
	reader.readInOrder(5, 0)
}
