//go:build realkafka

package processtest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/state"
)

// shop has a keyed aggregate, a window and a join. Events 2n and 2n+1 are an order and its payment.
const shop = `streams:
  totals:
    from: events
    steps:
      - group_by: [user]
      - aggregate: {n: count(), total: sum(amount)}
  windows:
    from: events
    steps:
      - window: {tumbling: 1s, retention: 1m}
      - group_by: [user]
      - aggregate: {first: min(id), n: count(), total: sum(amount)}
  payments:
    from: events
    steps:
      - filter: id % 2 == 1
  paid:
    from: events
    steps:
      - filter: id % 2 == 0
      - join: {with: payments, on: {order: order}, within: 2s, as: payment}
      - set:
          total: amount + payment.amount
          size: len(note) + len(payment.note)
sinks:
  closed: {from: windows, kafka: {topic: NAME-closed}, fields: [first, user, n, total]}
  matched: {from: paid, kafka: {topic: NAME-matched}, fields: [order, total, size]}
`

const (
	partitions      = 4
	users           = 97
	eventsPerWindow = 200
	firstEventTime  = 1_700_000_000_000 // in milliseconds
)

func userOf(id int64) int64   { return id * id % users }
func amountOf(id int64) int64 { return id*7919%1000 + 1 }

func (c *cluster) event(id int64) *kgo.Record {
	note := strings.Repeat("x", int(*noteBytes))
	return &kgo.Record{
		Topic: c.topic("events"), Partition: int32(id % partitions),
		Value: fmt.Appendf(nil, `{"id":%d,"user":%d,"amount":%d,"order":%d,"at":%d,"note":%q}`,
			id, userOf(id), amountOf(id), id/2, firstEventTime+id*1000/eventsPerWindow, note),
	}
}

func (c *cluster) produce(ctx context.Context, from, to int64) error {
	var records []*kgo.Record
	for id := from; id < to; id++ {
		records = append(records, c.event(id))
	}
	return c.client.ProduceSync(ctx, records...).FirstErr()
}

// startLoad produces about 200 events a second until finish, which returns their number. The last event of each
// partition begins a new window, so that all others close.
func (c *cluster) startLoad() (finish func() int64) {
	const step = 20
	var n int64
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() {
		ticker := time.NewTicker(100 * time.Millisecond)
		defer ticker.Stop()
		for ; ; n += step {
			select {
			case <-ticker.C:
			case <-stop:
				end := (n/eventsPerWindow+1)*eventsPerWindow + partitions
				err := c.produce(c.t.Context(), n, end)
				n = end
				done <- err
				return
			}
			if err := c.produce(c.t.Context(), n, n+step); err != nil {
				done <- err
				return
			}
		}
	}()
	return func() int64 {
		close(stop)
		c.must(<-done)
		return n
	}
}

type sum struct{ n, total int64 }

func (s sum) plus(id int64) sum { return sum{s.n + 1, s.total + amountOf(id)} }

// totals is the answer to a query of the state `totals`.
type totals struct {
	txid   batch.Txid
	byUser map[int64]sum
	events int64
}

func (t *totals) Begin(txid batch.Txid, _ []state.Column) error {
	*t = totals{txid: txid, byUser: map[int64]sum{}}
	return nil
}

func (t *totals) Row(v []value.Value) error {
	t.byUser[v[0].Int()] = sum{v[1].Int(), v[2].Int()}
	t.events += v[1].Int()
	return nil
}

// query reads the totals through a worker, once they include a number of events.
func (c *cluster) query(w *worker, events int64) (t totals) {
	c.t.Helper()
	c.await("the totals through "+w.name, func() error {
		return c.call(w, func(ctx context.Context, client *server.Client) error {
			if err := client.Query(ctx, "totals", nil, &t); err != nil || t.events >= events {
				return err
			}
			return fmt.Errorf("they include %d of %d events", t.events, events)
		})
	})
	return t
}

// checkAnswers requires that the ledger has no gap, and that each answer shows exactly the events up to its txid.
// Answers are in txid order.
func (c *cluster) checkAnswers(w *worker, answers []totals) {
	c.t.Helper()
	var entries []server.LedgerEntry
	c.await("the ledger", func() error {
		entries = nil
		return c.call(w, func(ctx context.Context, client *server.Client) error {
			return client.Ledger(ctx, 1, 0, func(e server.LedgerEntry) error {
				entries = append(entries, e)
				return nil
			})
		})
	})
	want, next := map[int64]sum{}, map[int32]int64{}
	for i, e := range entries {
		if e.Txid != batch.Txid(i+1) || e.Rejected+e.Late+e.Future > 0 {
			c.t.Fatalf("entry %d of the ledger is %+v", i+1, e)
		}
		for _, r := range e.Ranges {
			if r.Start != next[r.Partition] {
				c.t.Fatalf("txid %d reads %+v, want offset %d", e.Txid, r, next[r.Partition])
			}
			for next[r.Partition] = r.End; r.Start < r.End; r.Start++ {
				id := r.Start*partitions + int64(r.Partition)
				want[userOf(id)] = want[userOf(id)].plus(id)
			}
		}
		for ; len(answers) > 0 && answers[0].txid == e.Txid; answers = answers[1:] {
			if !maps.Equal(answers[0].byUser, want) {
				c.t.Fatalf("the totals at txid %d are\n%v, want\n%v", e.Txid, answers[0].byUser, want)
			}
		}
	}
	if len(answers) > 0 {
		c.t.Fatalf("a query was answered at txid %d, but the ledger has %d entries", answers[0].txid, len(entries))
	}
}

// sinkRow is a row of either sink.
type sinkRow struct{ First, User, N, Order, Total, Size int64 }

// stopAndCheckSinks requires that each row for n events is in its topic exactly once.
func (c *cluster) stopAndCheckSinks(n int64) {
	c.t.Helper()
	matched, closed := map[sinkRow]bool{}, map[sinkRow]bool{}
	for id := int64(0); id < n; id += 2 {
		matched[sinkRow{Order: id / 2, Total: amountOf(id) + amountOf(id+1), Size: 2 * *noteBytes}] = true
	}
	for start := int64(0); start+eventsPerWindow < n; start += eventsPerWindow {
		window := map[int64]sinkRow{}
		for id := start + eventsPerWindow - 1; id >= start; id-- {
			r := window[userOf(id)]
			window[userOf(id)] = sinkRow{First: id, User: userOf(id), N: r.N + 1, Total: r.Total + amountOf(id)}
		}
		for _, r := range window {
			closed[r] = true
		}
	}
	restOfMatched, restOfClosed := c.awaitRows(c.topic("matched"), matched), c.awaitRows(c.topic("closed"), closed)
	c.stop(c.workers...)
	restOfMatched()
	restOfClosed()
}

// awaitRows reads the expected rows from a topic of one partition. rest requires that the topic holds nothing more.
func (c *cluster) awaitRows(topic string, missing map[sinkRow]bool) (rest func()) {
	c.t.Helper()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.kafka.Brokers()...), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	c.must(err)
	c.t.Cleanup(consumer.Close)
	ended := false
	read := func() {
		ctx, cancel := context.WithTimeout(c.t.Context(), patience)
		defer cancel()
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			c.t.Fatalf("%s lacks %d rows", topic, len(missing))
		}
		for r := range fetches.RecordsAll() {
			ended = r.Value == nil
			if ended {
				return
			}
			var row sinkRow
			c.must(json.Unmarshal(r.Value, &row))
			if !missing[row] {
				c.t.Fatalf("%s has a wrong or repeated row at offset %d: %s", topic, r.Offset, r.Value)
			}
			delete(missing, row)
		}
	}
	for len(missing) > 0 {
		read()
	}
	return func() {
		c.must(c.client.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic}).FirstErr()) // marks the end
		for !ended {
			read()
		}
	}
}
