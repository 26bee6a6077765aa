package kafkasink

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
)

// withForeignRow returns a topic in which another client has put the key "old" into partition 1. Its sinks put all keys
// into partition 0.
func withForeignRow(t *testing.T) *growing {
	g := newGrowing(t)
	g.cfg.Partitioner = func([]byte, int) int { return 0 }
	g.produce(&kgo.Record{Topic: "out", Partition: 1, Key: []byte("old"), Value: []byte("row")})
	return g
}

func (g *growing) produce(records ...*kgo.Record) {
	client, err := kgo.NewClient(kgo.SeedBrokers(g.cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	g.must(err)
	defer client.Close()
	g.must(client.ProduceSync(g.t.Context(), records...).FirstErr())
}

func (g *growing) prepareOldKey(s *Sink) error {
	out := g.keyed(g.txid+1, "out")
	out.Parts[0].Records[0].Key = []byte("old")
	return s.Prepare(g.t.Context(), out)
}

func TestALaterBatchMovesNoKey(t *testing.T) {
	for name, next := range map[string]func(*growing, *Sink) *Sink{
		"in the same run": func(_ *growing, s *Sink) *Sink { return s },
		"after a restart": func(g *growing, _ *Sink) *Sink { return g.start("s", true) },
		"after a rename":  func(g *growing, _ *Sink) *Sink { return g.start("renamed", true) },
	} {
		t.Run(name, func(t *testing.T) {
			g := withForeignRow(t)
			s := g.start("s", true)
			g.write(s, []byte("row of a new key"), 2)
			err := g.prepareOldKey(next(g, s))
			if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(batch.RemedyOf(err), "partitioner") {
				t.Errorf("got %v, want a refusal that names the partitioner", err)
			}
		})
	}
}

func TestTheOtherClientsPartitionerEndsTheRefusal(t *testing.T) {
	g := withForeignRow(t)
	s := g.start("s", true)
	if err := g.prepareOldKey(s); batch.CodeOf(err) != batch.CodeConfiguration {
		t.Fatalf("got %v, want a refusal", err)
	}
	g.save(s)
	g.cfg.Partitioner = func([]byte, int) int { return 1 }
	s = g.start("s", true)
	g.must(g.prepareOldKey(s))
	if l, _ := s.watch.layoutOf("out"); l.Unverified {
		t.Error("the sink would read the topic again in its next run")
	}
}

func TestASinkStopsIfItMayNotReadTheExistingKeys(t *testing.T) {
	g := withForeignRow(t)
	s := g.start("s", true)
	g.cluster.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		g.cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		for _, asked := range req.(*kmsg.FetchRequest).Topics {
			topic := kmsg.FetchResponseTopic{Topic: asked.Topic, TopicID: asked.TopicID}
			for _, p := range asked.Partitions {
				denied := kmsg.NewFetchResponseTopicPartition()
				denied.Partition = p.Partition
				denied.ErrorCode = kerr.TopicAuthorizationFailed.Code
				topic.Partitions = append(topic.Partitions, denied)
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp, nil, true
	})
	err := g.prepareOldKey(s)
	if batch.KindOf(err) != batch.Permanent || !strings.Contains(batch.RemedyOf(err), "grant Read") {
		t.Errorf("got %v, want a refusal that asks for the permission", err)
	}
}

// fill adds rows with new keys to a partition.
func (g *growing) fill(partition int32, rows int) {
	records := make([]*kgo.Record, rows)
	for i := range records {
		records[i] = &kgo.Record{Topic: "out", Partition: partition, Key: fmt.Appendf(nil, "key %d", i), Value: []byte("row")}
	}
	g.produce(records...)
}

func TestAKeyIsFoundAtTheEndOfALongTopic(t *testing.T) {
	g := newGrowing(t)
	g.cfg.Partitioner = func(key []byte, _ int) int { return min(len(key)-len("old"), 1) }
	g.fill(1, 200_000)
	g.produce(&kgo.Record{Topic: "out", Partition: 1, Key: []byte("old"), Value: []byte("row")})
	s := g.start("s", true)
	fetches := 0
	g.cluster.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		g.cluster.KeepControl()
		fetches++
		if from := req.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset; fetches > 2 && from == 0 {
			t.Error("the scan has begun again")
		}
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = kerr.NotLeaderForPartition.Code
		return resp, nil, fetches == 2
	})
	if err := g.prepareOldKey(s); err == nil || batch.KindOf(err) != batch.Transient {
		t.Fatalf("got %v, want the failure of the second fetch", err)
	}
	_, err := s.Claim(t.Context(), g.epoch)
	g.must(err)
	if err := g.prepareOldKey(s); !strings.Contains(fmt.Sprint(err), "a key has a row in partition 1") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestATombstoneInAnotherPartitionDoesNotHideARow(t *testing.T) {
	g := withForeignRow(t)
	s := g.start("s", true)
	g.growTo12(s)
	g.produce(&kgo.Record{Topic: "out", Partition: 5, Key: []byte("old")})
	if err := g.prepareOldKey(g.start("s", true)); !strings.Contains(fmt.Sprint(err), "a key has a row in partition 1") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestAScanMayOutlastTheTransactionTimeout(t *testing.T) {
	g := withForeignRow(t)
	g.cfg.TransactionTimeout = time.Second
	s := g.start("s", true)
	g.cluster.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
		g.cluster.DropControl()
		g.cluster.SleepControl(func() { time.Sleep(g.cfg.TransactionTimeout) })
		return nil, nil, false
	})
	if err := g.prepareOldKey(s); !strings.Contains(fmt.Sprint(err), "a key has a row in partition 1") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestASinkStopsIfTooManyKeysAreElsewhere(t *testing.T) {
	g := newGrowing(t)
	g.cfg.Partitioner = func([]byte, int) int { return 0 }
	g.fill(1, maxMisplacedKeys+1)
	err := g.prepareOldKey(g.start("s", true))
	if batch.KindOf(err) != batch.Permanent || !strings.Contains(err.Error(), "more than 250,000 keys") {
		t.Errorf("got %v, want a refusal", err)
	}
}
