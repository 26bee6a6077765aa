package kafkasink

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// electing is a cluster whose leaders change. internal/test/outage has a real unclean election.
type electing struct {
	t       *testing.T
	cluster *kfake.Cluster
	cfg     Config
	epoch   batch.Epoch
}

func newElecting(t *testing.T) *electing {
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "out", "routed"))
	t.Cleanup(cluster.Close)
	cfg := Config{Pipeline: "p", Sink: "s", Topic: "out", Client: []kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...)}}
	return &electing{t: t, cluster: cluster, cfg: cfg}
}

func (e *electing) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *electing) claimed() *Sink {
	s, err := New(e.cfg)
	e.must(err)
	e.t.Cleanup(func() { s.Close(e.t.Context()) })
	e.epoch++
	_, err = s.Claim(e.t.Context(), e.epoch)
	e.must(err)
	return s
}

// send commits three records to the partition txid % 2 of a topic.
func (e *electing) send(s sink.Sink, txid batch.Txid, topic string) error {
	r := sink.Record{Topic: topic, Timestamp: sink.NoTimestamp, Value: []byte("v")}
	out := &sink.Output{Txid: txid, Epoch: e.epoch, Time: time.Now(), Count: 3}
	out.Parts = []sink.Part{{Records: []sink.Record{r, r, r}}}
	if err := s.Prepare(e.t.Context(), out); err != nil {
		return err
	}
	return s.Commit(e.t.Context())
}

// electUncleanly begins new leader epochs, and reports that the earlier ones end at offset 1.
func (e *electing) electUncleanly() { e.electWithEpochEnd(1) }

func (e *electing) electWithEpochEnd(end int64) {
	e.cluster.ShufflePartitionLeaders()
	e.cluster.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		e.cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		for _, asked := range req.(*kmsg.OffsetForLeaderEpochRequest).Topics {
			topic := kmsg.OffsetForLeaderEpochResponseTopic{Topic: asked.Topic}
			for _, p := range asked.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetForLeaderEpochResponseTopicPartition{
					Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, EndOffset: end,
				})
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp, nil, true
	})
}

func (e *electing) lost(err error, texts ...string) {
	e.t.Helper()
	if batch.CodeOf(err) != batch.CodeLogTruncated || batch.KindOf(err) != batch.Permanent {
		e.t.Fatalf("got %v, want log_truncated", err)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			e.t.Errorf("%q lacks %q", err, text)
		}
	}
}

func TestCleanElectionIsNoLoss(t *testing.T) {
	e := newElecting(t)
	s := e.claimed()
	for txid := range batch.Txid(4) {
		e.must(e.send(s, txid+1, "out"))
		e.cluster.ShufflePartitionLeaders()
	}
	e.must(e.claimed().watch.Loss())
}

func TestLossIsReportedUntilItIsAccepted(t *testing.T) {
	e := newElecting(t)
	s := e.claimed()
	e.must(e.send(s, 2, "out"))
	e.must(e.send(s, 3, "out"))
	e.electUncleanly()
	e.lost(e.send(s, 5, "out"), "partition 1 was truncated at offset 1, and the sink had written up to 3", "up to txid 4")
	e.lost(e.send(e.claimed(), 9, "out"), "up to txid 8") // other slots may have lost output of those batches
	e.lost(e.claimed().watch.Loss(), "up to txid 3", "partition 0", "partition 1")
	e.cfg.AcceptLossUpTo = 2
	e.lost(e.claimed().watch.Loss(), "partition 1")
	e.cfg.AcceptLossUpTo = 3
	e.must(e.claimed().watch.Loss())
	e.cfg.AcceptLossUpTo = 0
	e.must(e.send(e.claimed(), 5, "out"))
}

func TestStartingOverForgetsALoss(t *testing.T) {
	e := newElecting(t)
	e.must(e.send(e.claimed(), 1, "out"))
	e.electUncleanly()
	s := e.claimed()
	e.lost(s.watch.Loss())
	e.must(s.Forget(t.Context()))
	e.must(s.watch.Loss())
	e.must(e.claimed().watch.Loss())
}

func TestLossInAnotherTopicIsFoundWithoutABatch(t *testing.T) {
	e := newElecting(t)
	s := e.claimed()
	e.must(e.send(s, 1, "routed"))
	e.electUncleanly()
	s.watch.checkAll(t.Context())
	e.lost(s.watch.Loss(), "topic routed partition 1")
}

// The client publishes a new topic's leaders only after it has partitioned all records that have waited for them.
func TestTheFirstAcknowledgementOfANewTopicHasItsLeader(t *testing.T) {
	t.Run("existing", func(t *testing.T) { checkFirstAcknowledgement(t, "routed", true) })
	t.Run("created meanwhile", func(t *testing.T) { checkFirstAcknowledgement(t, "late", false) })
}

func checkFirstAcknowledgement(t *testing.T, topic string, exists bool) {
	e := newElecting(t)
	buffered, acknowledging := make(chan struct{}), make(chan struct{})
	first, second := &kgo.Record{Topic: topic}, &kgo.Record{Topic: topic}
	partitioner := kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int {
		return func(r *kgo.Record, _ int) int {
			if r == second {
				<-acknowledging
			}
			return 0
		}
	})
	client, err := kgo.NewClient(append(e.cfg.Client, kgo.RecordPartitioner(partitioner), kgo.ProducerLinger(0),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(10*time.Millisecond))...)
	e.must(err)
	defer client.Close()
	e.must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "out"}).FirstErr()) // this loads the producer's id

	e.cluster.ControlKey(int16(kmsg.Metadata), func(kmsg.Request) (kmsg.Response, error, bool) {
		<-buffered
		return nil, nil, false
	})
	sent := produced{}
	client.Produce(t.Context(), first, func(r *kgo.Record, err error) {
		close(acknowledging)
		if err := errors.Join(err, sent.add(client, r)); err != nil {
			t.Error(err)
		}
	})
	client.Produce(t.Context(), second, nil)
	close(buffered)
	for !exists {
		if _, _, err := client.PartitionLeader(topic, 0); err != nil { // the client has found it missing
			e.must(e.cluster.CreateTopic(topic, 1, nil))
			exists = true
		}
		time.Sleep(time.Millisecond)
	}
	e.must(client.Flush(t.Context()))
	if a := sent[topicPartition{topic, 0}]; a == nil || a.leader != 0 {
		t.Errorf("the acknowledgement is %+v, want leader 0", a)
	}
}

func TestLossWithoutTransactions(t *testing.T) {
	e := newElecting(t)
	s, err := NewPlain(e.cfg)
	e.must(err)
	defer s.Close(t.Context())
	e.must(e.send(s, 1, "out"))
	e.electUncleanly()
	e.lost(e.send(s, 3, "out"), "topic out partition 1")
}

// loseNextBatch lets a new leader with an empty log answer the next request for the end of partition 1.
func (e *electing) loseNextBatch() {
	e.cluster.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		resp.Topics = []kmsg.ListOffsetsResponseTopic{{
			Topic: "out", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Partition: 1, LeaderEpoch: 1}},
		}}
		return resp, nil, true
	})
}

func TestBatchThatIsLostBeforeItCommitsIsSentAgain(t *testing.T) {
	for name, open := range map[string]func(Config) (sink.Sink, error){
		"with transactions":    func(cfg Config) (sink.Sink, error) { return New(cfg) },
		"without transactions": func(cfg Config) (sink.Sink, error) { return NewPlain(cfg) },
	} {
		t.Run(name, func(t *testing.T) {
			e := newElecting(t)
			e.epoch = 1
			s, err := open(e.cfg)
			e.must(err)
			defer s.Close(t.Context())
			_, err = s.Claim(t.Context(), e.epoch)
			e.must(err)

			e.loseNextBatch()
			err = e.send(s, 1, "out")
			if !errors.Is(err, errBatchLost) || batch.KindOf(err) != batch.Transient {
				t.Fatalf("got %v, want a transient loss", err)
			}
			progress, err := s.Claim(t.Context(), e.epoch)
			e.must(err)
			if progress.Txid != 0 {
				t.Fatal("the lost batch counts as delivered")
			}
			e.must(e.send(s, 1, "out"))
		})
	}
}

func TestBatchIsSentAgainIfItsLeaderChanges(t *testing.T) {
	e := newElecting(t)
	s := e.claimed()
	e.must(e.send(s, 1, "out"))
	other, _, err := e.cluster.AddNode(-1, 0)
	e.must(err)
	e.must(e.cluster.MoveTopicPartition("out", 1, other))
	s = e.claimed()

	sent := produced{}
	out := &sink.Output{Txid: 3, Time: time.Now(), Count: 1}
	out.Parts = []sink.Part{{Records: []sink.Record{{Timestamp: sink.NoTimestamp}}}}
	e.must(s.client.BeginTransaction())
	e.must(s.produce(t.Context(), out, sent))
	_, err = s.watch.advance(t.Context(), s.client, 3, sent)
	e.must(err) // an election between two batches is harmless

	e.must(e.cluster.MoveTopicPartition("out", 1, 0))
	if _, err := s.watch.advance(t.Context(), s.client, 3, sent); !errors.Is(err, errBatchLost) {
		t.Errorf("got %v, want the batch to be sent again", err)
	}
}

func TestOffsetsThatGoBackWithinABatchAreALoss(t *testing.T) {
	client := newElecting(t).claimed().client
	sent := produced{}
	for _, offset := range []int64{5, 6, -1, 9} {
		if err := sent.add(client, &kgo.Record{Offset: offset}); err != nil {
			t.Fatal(err)
		}
	}
	if err := sent.add(client, &kgo.Record{Offset: 9}); !errors.Is(err, errBatchLost) {
		t.Errorf("got %v, want a loss", err)
	}
}

func TestPlainSinkRepeatsABatchAfterAPossibleLoss(t *testing.T) {
	for key, answer := range map[kmsg.Key]func(kmsg.Request) kmsg.Response{
		kmsg.Produce: func(req kmsg.Request) kmsg.Response {
			gap := kmsg.NewProduceResponseTopicPartition()
			gap.Partition = 1
			gap.ErrorCode = kerr.OutOfOrderSequenceNumber.Code
			resp := req.ResponseKind().(*kmsg.ProduceResponse)
			resp.Topics = []kmsg.ProduceResponseTopic{{
				Topic: "out", TopicID: req.(*kmsg.ProduceRequest).Topics[0].TopicID,
				Partitions: []kmsg.ProduceResponseTopicPartition{gap},
			}}
			return resp
		},
		kmsg.ListOffsets: func(req kmsg.Request) kmsg.Response {
			denied := kmsg.ListOffsetsResponseTopicPartition{Partition: 1, ErrorCode: kerr.TopicAuthorizationFailed.Code}
			resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
			resp.Topics = []kmsg.ListOffsetsResponseTopic{{
				Topic: "out", Partitions: []kmsg.ListOffsetsResponseTopicPartition{denied},
			}}
			return resp
		},
	} {
		t.Run(key.Name(), func(t *testing.T) {
			e := newElecting(t)
			s, err := NewPlain(e.cfg)
			e.must(err)
			defer s.Close(t.Context())
			e.must(e.send(s, 1, "out"))
			e.cluster.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
				return answer(req), nil, true
			})
			if err := e.send(s, 3, "out"); err == nil || batch.KindOf(err) != batch.Transient {
				t.Fatalf("got %v, want a transient failure", err)
			}
			e.must(e.send(s, 3, "out"))
		})
	}
}

func TestAcceptedLossDoesNotCoverOutputAfterStartingOver(t *testing.T) {
	e := newElecting(t)
	e.cfg.AcceptLossUpTo = 100
	e.must(e.send(e.claimed(), 1, "out"))
	e.electUncleanly()
	e.lost(e.claimed().watch.Loss(), "up to txid 101")
	e.cfg.AcceptLossUpTo = 101
	e.must(e.claimed().watch.Loss())
}

func TestDeletedTopicIsNotWatchedForLoss(t *testing.T) {
	e := newElecting(t)
	s := e.claimed()
	e.must(e.send(s, 1, "routed"))
	e.must(e.send(s, 2, "out"))
	_, err := kadm.NewClient(s.client).DeleteTopic(t.Context(), "routed")
	e.must(err)
	s.watch.checkAll(t.Context())
	if left := s.watch.all(); len(left) != 1 || left[topicPartition{"out", 0}].End != 3 {
		t.Errorf("the tails are %v", left)
	}
}
