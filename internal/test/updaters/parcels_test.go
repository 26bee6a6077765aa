//go:build realkafka

package updaters

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// The tracker reports each time that a parcel goes without a scan for longer than its carrier's rule allows. The rule
// that counts is the one at the time of the parcel's last event. Times are minutes after origin.
type (
	parcelEvent struct {
		Parcel    string `json:"parcel"`
		Carrier   string `json:"carrier"`
		Minute    int64  `json:"minute"`
		Delivered bool   `json:"delivered"`
	}
	carrierRule struct {
		Carrier string `json:"carrier"`
		Minute  int64  `json:"minute"`
		Allowed int64  `json:"allowed"`
	}
)

const (
	hour = 60
	day  = 24 * hour
	week = 7 * day

	// The live producers send an hour at a time, which is less than the lateness. A stall of the test therefore makes no
	// record late, even if it lets partitions become idle.
	parcelLateness   = 2 * hour
	parcelIdle       = 15 * time.Second
	parcelPartitions = 2
)

func minute(n int64) time.Time { return origin.Add(time.Duration(n) * time.Minute) }

func alertText(parcel string, at time.Time) string { return parcel + " at " + at.Format(time.DateTime) }

type parcelTopics struct{ pickups, scans, rules string }

func parcelTracker(brokers *kafka.Cluster, topics parcelTopics, alerts *sinktest.Memory) *engine.Pipeline {
	type deadline struct {
		Parcel    string
		At        time.Time
		Delivered bool
	}
	type keyed = engine.Keyed[string, time.Time, string]
	const lateness = parcelLateness * time.Minute

	// In a backlog, the first of these small batches has all rules, and the pickups run days ahead of the scans.
	p := engine.New(testenv.Unique("parcels"), engine.WithBatching(engine.Batching{MaxRecords: 200}))
	eventsOf := func(id, topic string) engine.Stream[parcelEvent] {
		return engine.From(p, id, brokers.Topics(topic), codec.JSON[parcelEvent]()).
			EventTime(func(e parcelEvent) time.Time { return minute(e.Minute) }, lateness, engine.IdleAfter(parcelIdle))
	}
	changes := engine.From(p, "changes", brokers.Topics(topics.rules), codec.JSON[carrierRule]()).
		EventTime(func(r carrierRule) time.Time { return minute(r.Minute) }, lateness, engine.IdleAfter(time.Second))
	rules := engine.Latest(changes, "rules", func(r carrierRule) string { return r.Carrier }).History(24 * time.Hour)
	events := engine.Merge(eventsOf("pickups", topics.pickups), eventsOf("scans", topics.scans))
	deadlines := engine.LookupAsOf(events, rules, "ruled", func(e parcelEvent) string { return e.Carrier },
		func(e parcelEvent, r *carrierRule) deadline {
			return deadline{e.Parcel, minute(e.Minute + r.Allowed), e.Delivered}
		})
	byParcel := engine.GroupBy(deadlines, func(d deadline) string { return d.Parcel })
	_, stuck := engine.UpdateInTimeOrder(byParcel, "parcels", func(k *keyed, d deadline) error {
		if previous, ok := k.Value(); ok {
			k.CancelTimer(previous)
		}
		if d.Delivered {
			k.Delete()
		} else {
			k.Set(d.At)
			k.SetTimer(d.At)
		}
		return nil
	}, engine.OnTimer(func(k *keyed, at time.Time) error {
		k.Emit(alertText(k.Key(), at))
		return nil
	}))
	engine.To(stuck, "alerts", target[string]{alerts})
	return p
}

// parcelWeek is the input of a week, and the alerts that it must raise. It decides first whether a leg of a journey
// takes too long, and then when its scan happens, so it shares no logic with the tracker.
type parcelWeek struct {
	random *rand.Rand
	topics parcelTopics
	unsent []posting // in the order of sending
	alerts []string  // as JSON, sorted
}

type posting struct {
	sentAt int64
	record *kgo.Record
}

func newParcelWeek(seed uint64, topics parcelTopics) *parcelWeek {
	w := &parcelWeek{random: rand.New(rand.NewPCG(seed, 3)), topics: topics}
	for _, carrier := range []string{"air", "rail", "road"} {
		var allowed [week / day]int64
		for d := range int64(len(allowed)) {
			allowed[d] = 3*hour + w.random.Int64N(6*hour)
			w.post(d*day, topics.rules, 0, carrierRule{carrier, d * day, allowed[d]})
		}
		for n := range 400 {
			w.journey(parcelEvent{Parcel: fmt.Sprint(carrier, n), Carrier: carrier}, allowed[:])
		}
	}
	// These events fix the final watermark. The rules have been quiet for a day by then.
	for partition := range int32(parcelPartitions) {
		last := parcelEvent{Parcel: "last", Carrier: "air", Minute: week}
		w.post(week, topics.pickups, partition, last)
		w.post(week, topics.scans, partition, last)
	}
	slices.SortStableFunc(w.unsent, func(a, b posting) int { return cmp.Compare(a.sentAt, b.sentAt) })
	slices.Sort(w.alerts)
	return w
}

func (w *parcelWeek) journey(e parcelEvent, allowedOnDay []int64) {
	const legs, maxDelay = 6, 30
	e.Minute = w.random.Int64N(week)
	topic := w.topics.pickups
	for leg := 0; e.Minute < week; leg++ {
		e.Delivered = leg == legs
		w.post(e.Minute+w.random.Int64N(maxDelay), topic, w.random.Int32N(parcelPartitions), e)
		if e.Delivered {
			return
		}
		topic = w.topics.scans
		allowed := allowedOnDay[e.Minute/day]
		due := e.Minute + allowed
		switch w.random.IntN(10) {
		case 0: // too slow
			e.Minute = due + 1 + w.random.Int64N(hour)
			if due < week-parcelLateness {
				w.alerts = append(w.alerts, fmt.Sprintf("%q", alertText(e.Parcel, minute(due))))
			}
		case 1: // just in time
			e.Minute = due
		default:
			e.Minute += 1 + w.random.Int64N(allowed)
		}
	}
}

func (w *parcelWeek) post(sentAt int64, topic string, partition int32, v any) {
	record := &kgo.Record{Topic: topic, Partition: partition, Value: must(json.Marshal(v))}
	w.unsent = append(w.unsent, posting{sentAt, record})
}

// take removes and returns the records that are sent before a minute.
func (w *parcelWeek) take(before int64) (records []*kgo.Record) {
	for len(w.unsent) > 0 && w.unsent[0].sentAt < before {
		records = append(records, w.unsent[0].record)
		w.unsent = w.unsent[1:]
	}
	return records
}

// tracking is one run of the tracker, with topics of its own.
type tracking struct {
	t        *testing.T
	broker   *testenv.KafkaServer
	input    *parcelWeek
	producer *kgo.Client
	sent     int64
	handle   *engine.Handle
	alerts   sinktest.Memory
}

func newTracking(t *testing.T, broker *testenv.KafkaServer, seed uint64) *tracking {
	topics := parcelTopics{
		pickups: broker.Topic(t, "pickups", parcelPartitions, nil),
		scans:   broker.Topic(t, "scans", parcelPartitions, nil),
		rules:   broker.Topic(t, "rules", 1, nil),
	}
	r := &tracking{t: t, broker: broker, input: newParcelWeek(seed, topics)}
	r.connect()
	return r
}

func (r *tracking) connect() {
	r.producer = must(kgo.NewClient(kgo.SeedBrokers(r.broker.Brokers()...), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	r.t.Cleanup(r.producer.Close)
}

func (r *tracking) start() {
	p := parcelTracker(kafka.New(r.broker.Brokers()...), r.input.topics, &r.alerts)
	r.handle = must(engine.Start(r.t.Context(), p, engine.Options{DataDir: r.t.TempDir()}))
	r.t.Cleanup(func() { _ = r.handle.Wait() })
}

func (r *tracking) send(records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	expect(r.t, "sending", r.producer.ProduceSync(ctx, records...).FirstErr(), nil)
	r.sent += int64(len(records))
}

// await checks a condition after each commit. No row may be rejected meanwhile.
func (r *tracking) await(what string, holds func(engine.Status) bool) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	for {
		status := r.handle.Status()
		if len(status.Rejected) > 0 {
			r.t.Fatalf("rows are rejected: %+v", status.Rejected)
		}
		if holds(status) {
			return
		}
		if err := r.handle.WaitFor(ctx, status.Txid+1); err != nil {
			r.t.Fatalf("waiting for %s: %v\n%+v", what, err, r.handle.Status())
		}
	}
}

func (r *tracking) awaitInput() {
	r.t.Helper()
	r.await("the input", func(status engine.Status) bool {
		var read int64
		for _, p := range status.Partitions {
			read += max(p.Committed, 0)
		}
		return read == r.sent
	})
}

// live sends the input hour by hour, each time after the tracker has read the previous one.
func (r *tracking) live(from, to int64) {
	for now := from + hour; now <= to; now += hour {
		r.send(r.input.take(now))
		r.awaitInput()
	}
}

func (r *tracking) expectAllAlerts() {
	r.awaitInput()
	r.await("the alerts", func(engine.Status) bool { return len(linesIn(r.t, &r.alerts)) >= len(r.input.alerts) })
	r.handle.Drain()
	expect(r.t, "the end of the run", r.handle.Wait(), nil)
	expect(r.t, "alerts", linesIn(r.t, &r.alerts), r.input.alerts)
	r.t.Logf("%d alerts from %d records in %d batches", len(r.input.alerts), r.sent, r.handle.Status().Txid)
}

func TestParcelAlertsAreTheSameLiveFromABacklogAndAcrossAnOutage(t *testing.T) {
	const end = week + hour
	broker := testenv.OwnKafka(t)
	seed := testenv.Seeds(t, 1)[0]

	t.Run("live", func(t *testing.T) {
		r := newTracking(t, broker, seed)
		r.start()
		r.live(0, end)
		r.expectAllAlerts()
	})
	t.Run("backlog", func(t *testing.T) {
		r := newTracking(t, broker, seed)
		r.send(r.input.take(end))
		r.start()
		r.expectAllAlerts()
	})
	t.Run("outage", func(t *testing.T) {
		r := newTracking(t, broker, seed)
		r.start()
		r.live(0, 2*day)
		broker.Kill(t)
		time.Sleep(parcelIdle + time.Second) // the length of the outage is the point
		broker.Start(t)
		r.connect()

		// The producers have kept three days of records. Those of partition 0 reconnect first, and would make the records
		// of the others late if the outage counted as idleness.
		var first, others []*kgo.Record
		for _, record := range r.input.take(5 * day) {
			switch {
			case record.Topic == r.input.topics.rules:
				r.send([]*kgo.Record{record})
			case record.Partition == 0:
				first = append(first, record)
			default:
				others = append(others, record)
			}
		}
		r.send(first)
		r.awaitInput()
		r.send(others)
		r.awaitInput()
		r.live(5*day, end)
		r.expectAllAlerts()
	})
}
