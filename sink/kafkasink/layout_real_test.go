//go:build realkafka

package kafkasink

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
)

// changing is a topic that an administrator changes.
type changing struct {
	*topic
	client *kgo.Client
	epoch  batch.Epoch
	warned sync.Map          // the texts of the warnings
	notes  map[string][]byte // by sink
}

func newChanging(p *topic) *changing {
	client, err := kgo.NewClient(kgo.SeedBrokers(p.addr))
	must(p.t, err)
	p.t.Cleanup(client.Close)
	c := &changing{topic: p, client: client, notes: map[string][]byte{}}
	p.cfg.Logger = logging.Attach(hclog.NewNullLogger(), func(w logging.Warning) { c.warned.Store(w.Text, true) })
	return c
}

func (c *changing) hasWarned(text string) bool {
	for warning := range c.warned.Range {
		if strings.Contains(warning.(string), text) {
			return true
		}
	}
	return false
}

// start returns the sink of a new run.
func (c *changing) start() (s sink.Sink) {
	var err error
	if c.cfg.Plain {
		s, err = NewPlain(c.cfg)
	} else {
		s, err = New(c.cfg)
	}
	must(c.t, err)
	c.t.Cleanup(func() { s.Close(c.t.Context()) })
	noter, _ := sinkport.As[sinkport.Noter](s)
	for name, note := range c.notes {
		must(c.t, noter.ConsultNote(note))
		if name == c.cfg.Sink {
			must(c.t, noter.RestoreNote(note, true))
		}
	}
	c.epoch++
	return s
}

// write commits 40 keys. Like the engine, it claims the sink again after a transient failure.
func (c *changing) write(s sink.Sink, txid batch.Txid, value []byte) error {
	var records []sink.Record
	for i := range 40 {
		records = append(records, sink.Record{Key: fmt.Append(nil, i), Value: value, Timestamp: sink.NoTimestamp})
	}
	out := output(txid, c.epoch, records...)
	for attempt := 1; ; attempt++ {
		err := s.Prepare(c.t.Context(), out)
		if err == nil {
			err = s.Commit(c.t.Context())
		}
		noter, _ := sinkport.As[sinkport.Noter](s)
		must(c.t, noter.SaveNote(func(note []byte) error {
			c.notes[c.cfg.Sink] = note
			return nil
		}))
		if err == nil || batch.KindOf(err) == batch.Permanent || attempt == 4 {
			return err
		}
		_, err = s.Claim(c.t.Context(), c.epoch)
		must(c.t, err)
	}
}

func (c *changing) awaitPartitions(n int32) {
	for ; ; time.Sleep(maxSettleBackoff) {
		found, err := kafkaconn.LookUpTopics(c.t.Context(), c.client, c.name)
		must(c.t, err)
		if found[c.name].Partitions == n {
			return
		}
	}
}

func (c *changing) recreate(k *testenv.KafkaServer, partitions int32) {
	_, err := kadm.NewClient(c.client).DeleteTopic(c.t.Context(), c.name)
	must(c.t, err)
	c.awaitPartitions(0)
	k.TopicNamed(c.t, c.name, partitions, nil)
}

func withAndWithoutTransactions(t *testing.T, test func(*testing.T, *testenv.KafkaServer, *changing)) {
	for name, plain := range map[string]bool{"with transactions": false, "without": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := testenv.Kafka(t)
			c := newChanging(newTopic(t, k, 2))
			c.cfg.Plain = plain
			test(t, k, c)
		})
	}
}

func TestTombstonesReachTheirRowsAfterATopicHasGrown(t *testing.T) {
	withAndWithoutTransactions(t, func(t *testing.T, _ *testenv.KafkaServer, c *changing) {
		c.cfg.Deletes = true
		must(t, c.write(c.start(), 1, []byte("row")))
		_, err := kadm.NewClient(c.client).UpdatePartitions(t.Context(), 5, c.name)
		must(t, err)
		c.awaitPartitions(5)
		must(t, c.write(c.start(), 2, []byte("update")))
		c.cfg.Sink = "renamed"
		must(t, c.write(c.start(), 3, nil))

		from := map[int32]kgo.Offset{}
		for number := range int32(5) {
			from[number] = kgo.NewOffset().AtStart()
		}
		live := map[string]bool{} // what compaction would leave
		tombstones := 0
		must(t, c.cfg.readLog(t.Context(), c.name, from, func(r *kgo.Record) bool {
			switch key := fmt.Sprint(r.Partition, "/", string(r.Key)); {
			case r.Attrs.IsControl():
			case r.Value == nil:
				delete(live, key)
				tombstones++
			default:
				live[key] = true
			}
			return tombstones < 40
		}))
		if warned := c.hasWarned("has grown to 5 partitions"); len(live) > 0 || !warned {
			t.Errorf("these rows are left: %v; warned: %t", live, warned)
		}
	})
}

func TestARenamedSinkKeepsTheKeysOfACompactedTopicThatHasGrown(t *testing.T) {
	c := newChanging(configured(t, map[string]string{"cleanup.policy": "compact"}))
	must(t, c.write(c.start(), 1, []byte("row")))
	_, err := kadm.NewClient(c.client).UpdatePartitions(t.Context(), 3, c.name)
	must(t, err)
	c.awaitPartitions(3)
	c.cfg.Sink = "renamed"
	must(t, c.write(c.start(), 2, []byte("update")))
	filled, err := filledPartitions(t.Context(), c.client, c.name)
	must(t, err)
	if len(filled) != 1 {
		t.Errorf("the partitions end at %v", filled)
	}
}

// produceForeign writes a record as another producer would, to the partition that our partitioner chooses among n.
func (c *changing) produceForeign(partition int32, n int) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(c.t, err)
	defer client.Close()
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic(c.name)
	for i := 0; ; i++ {
		r := &kgo.Record{Topic: c.name, Key: fmt.Append(nil, "foreign", i), Partition: partition}
		if partitioner.Partition(r, n) == int(partition) && partitioner.Partition(r, 12) != int(partition) {
			must(c.t, client.ProduceSync(c.t.Context(), r).FirstErr())
			return
		}
	}
}

func TestAForeignRecordDoesNotChangeThePartitionsOfANewSink(t *testing.T) {
	withAndWithoutTransactions(t, func(t *testing.T, k *testenv.KafkaServer, c *changing) {
		c.cfg.Deletes = true
		must(t, c.write(c.start(), 1, []byte("row"))) // its layout is that of another topic with the same name
		c.recreate(k, 12)
		c.awaitPartitions(12)
		c.produceForeign(4, 5)
		c.cfg.Sink = "new"
		must(t, c.write(c.start(), 1, []byte("row")))
		filled, err := filledPartitions(t.Context(), c.client, c.name)
		must(t, err)
		if len(filled) < 10 {
			t.Errorf("the partitions end at %v", filled)
		}
	})
}

func TestAForeignRecordDoesNotMoveTheKeysOfARenamedSink(t *testing.T) {
	withAndWithoutTransactions(t, func(t *testing.T, _ *testenv.KafkaServer, c *changing) {
		c.cfg.Deletes = true
		must(t, c.write(c.start(), 1, []byte("row")))
		_, err := kadm.NewClient(c.client).UpdatePartitions(t.Context(), 12, c.name)
		must(t, err)
		c.awaitPartitions(12)
		c.produceForeign(11, 13)
		c.cfg.Sink = "renamed"
		if !c.cfg.Plain {
			c.cfg.Pipeline += "-renamed"
		}
		must(t, c.write(c.start(), 1, []byte("update")))
		filled, err := filledPartitions(t.Context(), c.client, c.name)
		must(t, err)
		if len(filled) != 3 || filled[11].end != 1 {
			t.Errorf("the partitions end at %v", filled)
		}
	})
}

func TestASinkWithoutAPrecedentMovesNoKey(t *testing.T) {
	c := newChanging(configured(t, map[string]string{"cleanup.policy": "compact"}))
	admin := kadm.NewClient(c.client)
	must(t, c.write(c.start(), 1, []byte("row")))
	_, err := admin.UpdatePartitions(t.Context(), 3, c.name)
	must(t, err)
	c.awaitPartitions(3)
	_, err = admin.DeleteGroup(t.Context(), Group(c.cfg.Pipeline, c.cfg.Sink))
	must(t, err)
	clear(c.notes)
	c.cfg.Sink = "renamed"
	for range 2 { // the first run must not record the number that it has refused
		if err := c.write(c.start(), 1, []byte("update")); batch.CodeOf(err) != batch.CodeConfiguration {
			t.Fatalf("got %v, want a refusal", err)
		}
	}
	filled, err := filledPartitions(t.Context(), c.client, c.name)
	must(t, err)
	if len(filled) != 1 {
		t.Errorf("the partitions end at %v", filled)
	}
}

func TestABatchFindsARecreatedTopic(t *testing.T) {
	withAndWithoutTransactions(t, func(t *testing.T, k *testenv.KafkaServer, c *changing) {
		s := c.start()
		must(t, c.write(s, 1, []byte("row")))
		c.recreate(k, 2)
		if err := c.write(s, 2, []byte("row")); !errors.Is(err, sinkport.ErrRecreated) {
			t.Errorf("got %v, want a recreated topic", err)
		}
	})
}

// The hourly refresh writes the progress for the new topic, which must not hide the loss from the next run.
func TestAQuietSinkFindsARecreatedTopic(t *testing.T) {
	k := testenv.Kafka(t)
	c := newChanging(newTopic(t, k, 3))
	first := c.start().(*Sink)
	must(t, c.write(first, 1, []byte("row")))
	c.recreate(k, 1)
	must(t, first.watch.checkTopics(t.Context(), first.client))
	first.refreshProgress()
	second := c.start().(*Sink)
	_, err := second.Claim(t.Context(), c.epoch)
	must(t, err)
	for i, s := range []*Sink{first, second} {
		if err := s.watch.Loss(); !errors.Is(err, sinkport.ErrRecreated) {
			t.Errorf("run %d: got %v, want a recreated topic", i+1, err)
		}
	}
	must(t, second.Forget(t.Context()))
	must(t, c.write(second, 1, []byte("row")))
	must(t, c.write(c.start(), 2, []byte("row")))
}

func TestAnExactTimestampPastTheRetentionIsReported(t *testing.T) {
	c := newChanging(configured(t, map[string]string{"retention.ms": "3600000"}))
	c.cfg.ExactTimestamps = true
	c.deliver(c.claimed(1), timed(0, -2*time.Hour))
	if !c.hasWarned("past the topic's retention") {
		t.Error("there is no warning")
	}
}
