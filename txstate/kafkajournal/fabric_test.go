package kafkajournal

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/fabric/fabrictest"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// opener gives impatient processes the brokers' shortest session timeout.
func opener(t *testing.T, brokers []string, pipeline string, shortest time.Duration) fabrictest.Open {
	return func(slots int, fingerprint string, impatient bool) fabric.Fabric {
		place := New(kafka.Config{Brokers: brokers, Timeout: time.Minute}).Lease(time.Minute)
		if impatient {
			place = place.Lease(shortest)
		}
		fingerprint, version, _ := strings.Cut(fingerprint, "/")
		f, err := fabric.HostOf(place).Fabric(fabric.Options{Pipeline: pipeline, Slots: slots, Fingerprint: fingerprint, Version: version})
		must(t, err)
		return f
	}
}

func TestFabricConformance(t *testing.T) {
	t.Parallel()
	fabrictest.Run(t, func(t *testing.T) fabrictest.Open {
		c := newCluster(t, kfake.NumBrokers(2), kfake.GroupMinSessionTimeout(MinLease))
		return opener(t, c.ListenAddrs(), "p", MinLease)
	})
}

// site is a new cluster of two slots on fake or real brokers.
type site struct {
	*testing.T
	pipeline string
	open     fabrictest.Open
	client   *kgo.Client
}

func newSite(t *testing.T, brokers []string, shortest time.Duration) site {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...))
	must(t, err)
	t.Cleanup(client.Close)
	pipeline := testenv.Unique("fabric")
	return site{t, pipeline, opener(t, brokers, pipeline, shortest), client}
}

func (s site) connect(fingerprint string, impatient bool) *kafkaFabric {
	f := s.open(2, fingerprint, impatient)
	s.Cleanup(f.Close)
	return f.(*kafkaFabric)
}

func (s site) process() *kafkaFabric { return s.connect("plan", false) }

func (s site) slot(f *kafkaFabric) *journal {
	j, err := f.Slot(1)
	must(s.T, err)
	s.Cleanup(func() { j.Close(context.WithoutCancel(s.Context())) })
	return j.(*journal)
}

// recreate deletes a topic and creates it again, as a process that has never seen it.
func (s site) recreate(l *layout) {
	testenv.DeleteTopic(s.T, s.client, l.name)
	fresh := &layout{name: l.name, partitions: l.partitions, required: l.required}
	_, err := s.process().topic(fresh, 0).ensure(s.Context())
	must(s.T, err)
}

// recovers sends a message again after each alarm until it arrives, as the batch protocol does.
func recovers(t *testing.T, w fabrictest.Worker, inbox <-chan []byte) (alarms int) {
	t.Helper()
	for ; ; alarms++ {
		w.Send(0, []byte("again"))
		select {
		case m := <-inbox:
			if string(m) != "again" {
				t.Fatalf("received %q", m)
			}
			return alarms
		case err := <-w.Broken():
			if permanent(err) {
				t.Fatal(err)
			}
		case <-time.After(2 * time.Minute):
			t.Fatal("the message is lost, and nothing reports it")
		}
	}
}

func (s site) losesExchange(damage func(*layout)) {
	f := s.process()
	w := fabrictest.Join(s.T, f)
	inbox, _ := w.Inbox(0)
	w.Send(0, []byte("first"))
	fabrictest.Expect(s.T, inbox, "first")
	damage(f.exchange)
	if recovers(s.T, w, inbox) == 0 {
		fails(s.T, fabrictest.Receive(s.T, w.Broken()), batch.Transient, batch.CodeUnavailable, "exchange-2")
	}
}

// losesSlots checks the owner's next write, unless the damage cannot affect that, and the next claim.
func (s site) losesSlots(want string, writable bool, damage func(*journal)) {
	ctx, f := s.Context(), s.process()
	j := s.slot(f)
	_, err := j.Acquire(ctx, false)
	must(s.T, err)
	must(s.T, j.Replace(ctx, at(1), imageOf("a")))
	damage(j)
	if !writable {
		if err = j.Append(ctx, at(1), at(2), []byte("b")); err != nil && !permanent(err) {
			err = j.Fence(ctx)
		}
		fails(s.T, err, batch.Permanent, batch.CodeStoreDamaged, want)
	}
	_, err = s.slot(f).Acquire(ctx, false)
	fails(s.T, err, batch.Permanent, batch.CodeStoreDamaged, want)
	j.lease.Load().lose(j.topic.lost()) // so that Close writes nothing
}

var fabricFaults = map[string]func(site){
	"exchange deleted": func(s site) {
		s.losesExchange(func(l *layout) {
			_, err := kadm.NewClient(s.client).DeleteTopic(s.Context(), l.name)
			must(s.T, err)
		})
	},
	"exchange trimmed": func(s site) {
		ctx, f := s.Context(), s.process()
		w, other := fabrictest.Join(s.T, f), fabrictest.Join(s.T, s.process())
		blocked, release := make(chan []byte, 10), make(chan struct{})
		_, err := w.Listen(ctx, 0, func(m []byte) { blocked <- m; <-release })
		must(s.T, err)
		inbox, _ := other.Inbox(0)
		w.Send(0, []byte("first"))
		fabrictest.Expect(s.T, blocked, "first")
		for _, text := range []string{"second", "third"} {
			w.Send(0, []byte(text))
		}
		for _, text := range []string{"first", "second", "third"} {
			fabrictest.Expect(s.T, inbox, text)
		}
		var marks map[*listener]trimMark
		for start := int64(0); start < 2; {
			marks, err = other.Member.(*worker).in.trim(marks)
			must(s.T, err)
			start, err = f.topic(f.exchange, 0).offset(ctx, logStart)
			must(s.T, err)
		}
		close(release)
		fails(s.T, fabrictest.Receive(s.T, w.Broken()), batch.Transient, batch.CodeUnavailable, "deleted before")
		w.Send(0, []byte("last"))
		for string(fabrictest.Receive(s.T, blocked)) != "last" {
			s.Log("the third message was not trimmed yet")
		}
	},
	"slots deleted": func(s site) {
		s.losesSlots("topic was deleted", false, func(j *journal) { testenv.DeleteTopic(s.T, s.client, j.topic.name) })
	},
	"slots recreated": func(s site) {
		s.losesSlots("recreated", false, func(j *journal) { s.recreate(j.topic.layout) })
	},
	"slots truncated": func(s site) {
		s.losesSlots("were deleted", true, func(j *journal) {
			must(s.T, j.topic.trim(s.Context(), j.lease.Load().producer.tip.Image.To))
		})
	},
	"small records": func(s site) {
		f := s.process()
		f.exchange.initial["max.message.bytes"] = "5000"
		w := fabrictest.Join(s.T, f)
		inbox, _ := w.Inbox(0)
		large := strings.Repeat("0123456789a", 2000)
		w.Send(0, []byte(large))
		fabrictest.Expect(s.T, inbox, large)
	},
	"crashed worker of another plan": func(s site) {
		old := fabrictest.Join(s.T, s.connect("old", true))
		old.Member.(*worker).member.cancel()
		fabrictest.Join(s.T, s.process()).Owns(2)
	},
}

func TestFabricFaults(t *testing.T) {
	t.Parallel()
	for name, test := range fabricFaults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newSite(t, newCluster(t, kfake.GroupMinSessionTimeout(MinLease)).ListenAddrs(), time.Second))
		})
	}
}

func TestListenersFollowTheLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, kfake.NumBrokers(3))
	f := newSite(t, c.ListenAddrs(), 0).process()
	w := fabrictest.Join(t, f)
	inbox, _ := w.Inbox(0)
	for broker := range int32(3) {
		w.Send(0, []byte("before"))
		must(t, c.MoveTopicPartition(f.exchange.name, 0, broker))
		w.Send(0, []byte("after"))
		fabrictest.Expect(t, inbox, "before")
		fabrictest.Expect(t, inbox, "after")
	}
}

func TestUnansweredSendRaisesTheAlarm(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	f := newSite(t, c.ListenAddrs(), 0).process()
	w := fabrictest.Join(t, f)
	inbox, _ := w.Inbox(0)
	var silent atomic.Bool
	silent.Store(true)
	c.ControlKey(kmsg.Produce.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		return nil, nil, silent.Load()
	})
	impatient := *f.conn
	impatient.timeout = 200 * time.Millisecond
	a := &alarm{c: make(chan error, 1)}
	o, err := newOutbox(&topic{connection: &impatient, layout: f.exchange}, settings{batchBytes: maxBatchBytes}, a)
	must(t, err)
	defer o.close(t.Context())
	o.send(0, []byte("again"))
	fails(t, fabrictest.Receive(t, a.c), batch.Transient, batch.CodeUnavailable, "accepted no message")
	silent.Store(false)
	w.Member = &worker{out: o, alarm: alarm{c: a.c}}
	recovers(t, w, inbox)
}

func TestListenerIgnoresTheRestOfAnEarlierMessage(t *testing.T) {
	t.Parallel()
	var records []*kgo.Record
	for _, m := range []string{"abcdefg", "ABCDEFG"} {
		split([]byte(m), 3, func(key, value []byte) { records = append(records, &kgo.Record{Key: key, Value: value}) })
	}
	parts, got := assembly{}, ""
	for _, i := range []int{1, 3, 2, 4, 4, 5, 0} {
		if m, complete := parts.add(records[i]); complete {
			got += string(m)
		}
	}
	incomplete := len(parts)
	parts.expire(time.Now().Add(time.Hour))
	if got != "ABCDEFG" || incomplete == 0 || len(parts) > 0 {
		t.Errorf("got %q, and %d incomplete messages remain", got, len(parts))
	}
}

func TestCheckFabric(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	s := newSite(t, c.ListenAddrs(), 0)
	says := func(topic string, level doctor.Level, text string) {
		t.Helper()
		o := fabric.Options{Pipeline: s.pipeline, Slots: 2}
		found := fabric.HostOf(New(kafka.Config{Brokers: c.ListenAddrs()})).CheckFabric(t.Context(), o)
		for _, f := range found {
			if strings.HasSuffix(f.Subject, topic) && f.Level == level && strings.Contains(f.Text, text) {
				return
			}
		}
		t.Errorf("%+v, want %s", found, text)
	}
	says("slots-2", doctor.OK, "does not exist yet")
	says("exchange-2", doctor.OK, "does not exist yet")
	f := s.process()
	fabrictest.Join(t, f)
	says("slots-2", doctor.Warn, "replication factor is 1")
	says("exchange-2", doctor.OK, "has 5 partitions")
	_, err := c.adm.UpdatePartitions(t.Context(), 6, f.exchange.name)
	must(t, err)
	says("exchange-2", doctor.Error, "has 6 partitions, but must have 5")
}
