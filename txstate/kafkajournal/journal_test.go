package kafkajournal

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/txstatetest"
)

var (
	at      = txstatetest.MarkAt
	imageOf = txstatetest.ImageOf
	holds   = txstatetest.Holds
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, err error, kind batch.Kind, code batch.Code, text string) {
	t.Helper()
	if err == nil || batch.KindOf(err) != kind || batch.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want a %s error %s with %q", err, kind, code, text)
	}
}

// fixture has a long lease, so that no session expires by accident. A stalled member leaves the group instead.
func fixture(t *testing.T, brokers []string, pipeline string) txstatetest.JournalFixture {
	return txstatetest.JournalFixture{
		Open: func(bool) txstate.Journal {
			j, err := New(kafka.Config{Brokers: brokers, Timeout: time.Minute}).Lease(time.Minute).open(pipeline, nil)
			must(t, err)
			return j
		},
		Stall: func(held txstate.Lease) {
			l := held.(*lease)
			l.stop()
			<-l.stopped
			must(t, l.member.client.LeaveGroupContext(t.Context()))
		},
	}
}

// cluster is a fake cluster with the journal of the pipeline p.
type cluster struct {
	*kfake.Cluster
	t   *testing.T
	adm *kadm.Client
}

func newCluster(t *testing.T, opts ...kfake.Opt) *cluster {
	fake, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, opts...)...)
	must(t, err)
	t.Cleanup(fake.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...))
	must(t, err)
	t.Cleanup(client.Close)
	return &cluster{fake, t, kadm.NewClient(client)}
}

func (c *cluster) process() *journal {
	j := fixture(c.t, c.ListenAddrs(), "p").Open(false).(*journal)
	c.t.Cleanup(func() { j.Close(context.WithoutCancel(c.t.Context())) })
	return j
}

// leader returns a process that holds the lock of a journal with the image a and the write b.
func (c *cluster) leader() (*journal, *lease) {
	j, ctx := c.process(), c.t.Context()
	_, err := j.Acquire(ctx, false)
	must(c.t, err)
	must(c.t, j.Replace(ctx, at(1), imageOf("a")))
	must(c.t, j.Append(ctx, at(1), at(2), []byte("b")))
	return j, j.lease.Load()
}

func readAll(ctx context.Context, j *journal) error {
	return j.Read(ctx, func(v txstate.JournalView) error { _, err := txstatetest.Contents(v); return err })
}

func TestConformance(t *testing.T) {
	t.Parallel()
	txstatetest.RunJournal(t, func(t *testing.T) txstatetest.JournalFixture {
		return fixture(t, newCluster(t).ListenAddrs(), "p")
	})
}

func TestFenceAbortsAnInterruptedWrite(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t), t.Context()
	j, _ := c.leader()
	writing, interrupt := context.WithCancel(ctx)
	c.ControlKey(kmsg.EndTxn.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		interrupt()
		return nil, nil, true // the request is lost
	})
	if err := j.Append(writing, at(2), at(3), []byte("x")); err == nil || permanent(err) {
		t.Fatalf("got %v, want a transient error", err)
	}
	must(t, j.Fence(ctx))
	holds(t, c.process(), 2, "a b")
	must(t, j.Append(ctx, at(2), at(3), []byte("c")))
	holds(t, c.process(), 3, "a b c")
}

func TestLeaderRecoversFromAZombieProducer(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t), t.Context()
	j, l := c.leader()
	zombie, err := newProducer(ctx, c.process().reader, maxBatchBytes)
	must(t, err)
	defer zombie.close()
	fails(t, j.Append(ctx, at(2), at(3), []byte("x")), batch.Transient, batch.CodeUnavailable, "writing")
	must(t, j.Fence(ctx))
	if zombie.write(ctx, zombie.tip.head, nil) == nil {
		t.Error("the zombie could write after the fence")
	}
	must(t, j.Append(ctx, at(2), at(3), []byte("c")))
	must(t, l.Confirm(ctx))
	holds(t, c.process(), 3, "a b c")
}

func TestLeaseSurvivesAFailedSession(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t), t.Context()
	j, l := c.leader()
	rejoining := make(chan struct{})
	c.ControlKey(kmsg.Heartbeat.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		select {
		case <-rejoining:
			c.DropControl()
			return nil, nil, false
		default:
		}
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.HeartbeatResponse)
		resp.ErrorCode = kerr.IllegalGeneration.Code
		return resp, nil, true
	})
	c.ControlKey(kmsg.JoinGroup.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.DropControl()
		close(rejoining)
		return nil, nil, false
	})
	<-rejoining
	l.sure.Store(&time.Time{})
	must(t, l.Pass(ctx))
	must(t, j.Append(ctx, at(2), at(3), []byte("c")))
}

func TestImageTrimsTheTopic(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t), t.Context()
	j, l := c.leader()
	end := l.producer.tip.after
	must(t, j.Replace(ctx, at(2), imageOf("ab")))
	if start, err := j.topic.offset(ctx, logStart); err != nil || start != end {
		t.Errorf("the topic starts at %d, %v; want %d", start, err, end)
	}
	holds(t, c.process(), 2, "ab")
}

func TestLostRecordsStopThePipeline(t *testing.T) {
	t.Parallel()
	produce := func(c *cluster, l *lease, key string, value []byte) {
		_, err := l.producer.commit(c.t.Context(), []*kgo.Record{{Key: []byte(key), Value: value}})
		must(c.t, err)
	}
	for want, damage := range map[string]func(*cluster, *lease){
		"were deleted": func(c *cluster, l *lease) {
			must(c.t, l.j.topic.trim(c.t.Context(), l.producer.tip.Image.To))
		},
		"is missing": func(c *cluster, l *lease) {
			h := l.producer.tip.head
			h.Seq, h.Unit = h.Seq+2, unit{}
			value, err := json.Marshal(h)
			must(c.t, err)
			produce(c, l, keyHead, value)
		},
		"malformed":       func(c *cluster, l *lease) { produce(c, l, keyHead, []byte("{")) },
		"another program": func(c *cluster, l *lease) { produce(c, l, "order-1", nil) },
		"topic was deleted": func(c *cluster, _ *lease) {
			_, err := c.adm.DeleteTopic(c.t.Context(), Name("p"))
			must(c.t, err)
		},
		"recreated": func(c *cluster, l *lease) {
			_, err := c.adm.DeleteTopic(c.t.Context(), Name("p"))
			must(c.t, errors.Join(err, l.j.topic.create(c.t.Context(), false)))
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			j, l := c.leader()
			damage(c, l)
			fails(t, readAll(t.Context(), j), batch.Permanent, batch.CodeStoreDamaged, want)
			l.lose(j.topic.lost()) // so that Close writes nothing
		})
	}
}

func TestStaleEndIsNoTruncation(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t), t.Context()
	_, l := c.leader()
	must(t, l.Release(ctx))
	j := c.process()
	must(t, readAll(ctx, j))
	var stale atomic.Int64 // how many more answers report an empty topic
	c.ControlKey(kmsg.ListOffsets.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		asked := req.(*kmsg.ListOffsetsRequest).Topics[0]
		if asked.Partitions[0].Timestamp != highWatermark.timestamp || stale.Add(-1) < 0 {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		resp.Topics = []kmsg.ListOffsetsResponseTopic{
			{Topic: asked.Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: 0}}},
		}
		return resp, nil, true
	})
	stale.Store(3)
	holds(t, j, 2, "a b")
	stale.Store(math.MaxInt64)
	fails(t, readAll(ctx, j), batch.Permanent, batch.CodeStoreDamaged, "truncated")
}

func TestExistingTopic(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t), t.Context()
	configs := map[string]*string{"retention.ms": new("1000"), "max.message.bytes": new("5000")}
	_, err := c.adm.CreateTopic(ctx, 1, 1, configs, Name("p"))
	must(t, err)
	_, err = c.process().Acquire(ctx, false)
	fails(t, err, batch.Permanent, batch.CodeConfiguration, "retention.ms is 1000")

	_, err = c.adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, Name("p"))
	must(t, err)
	j, _ := c.leader()
	large := strings.Repeat("c", 20_000)
	must(t, j.Append(ctx, at(2), at(3), []byte(large)))
	holds(t, c.process(), 3, "a b "+large)
}

func TestCheck(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	says := func(level doctor.Level, text string) {
		t.Helper()
		found := New(kafka.Config{Brokers: c.ListenAddrs()}).Check(t.Context(), doctor.Env{Pipeline: "p"})
		for _, f := range found {
			if f.Level == level && strings.Contains(f.Text, text) {
				return
			}
		}
		t.Errorf("%+v, want %s", found, text)
	}
	says(doctor.OK, "holds nothing yet")
	must(t, readAll(t.Context(), c.process()))
	if p, err := c.process().topic.locate(t.Context()); err != nil || p.exists {
		t.Errorf("reading created the topic: %v", err)
	}
	j, _ := c.leader()
	says(doctor.OK, "holds txid 2")
	says(doctor.Warn, "replication factor is 1")
	must(t, j.Append(t.Context(), at(2), at(3), nil)) // the check fenced nothing
}
