package kafka_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// sendGrown writes six items at the price 10 to two partitions of the topic prices, and a day later at the price 12 to
// three. It returns the later rows.
func sendGrown(b *e2e.Brokers) (rows []string) {
	b.Topic("prices", 3)
	var all []*kgo.Record
	for day, price := range []int{10, 12} {
		for i := range 6 {
			at := time.Now().Add(time.Duration(day-2)*24*time.Hour + time.Duration(i)*time.Second)
			r := priced(fmt.Sprint("item", i), price, int32(i%(day+2)), at)
			r.Key = fmt.Appendf(nil, `{"item":"item%d"}`, i)
			r.Value = fmt.Appendf(nil, `{"item":"item%d","price":%d,"at":%q}`, i, price, at.UTC().Format(time.RFC3339))
			all = append(all, r)
		}
	}
	b.Send(all...)
	for i := range 6 {
		rows = append(rows, fmt.Sprintf("item%d,12", i))
	}
	return rows
}

const lastPricesInYAML = `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
batch: {max_records: %d}
sources:
  records: {kafka: {topics: [prices], group: off}, decode: json, types: {item: string, price: int}}
streams:
  prices: {from: records, steps: [{group_by: [item]}, {aggregate: {price: last(price)}}]}
`

func sqlOfPrices(t *testing.T, b *e2e.Brokers, size int, rest string) *e2e.Job {
	return e2e.SQLJob(t, fmt.Sprintf("SET pipeline = 'shop';\nSET connections.kafka.brokers = '%s';\nSET batch.max_records = %d;\n%s",
		b.Addrs[0], size, rest))
}

func TestTheLaterRecordWinsAfterATopicHasGrown(t *testing.T) {
	t.Parallel()
	type sale struct {
		Item  string `json:"item"`
		Price int64  `json:"price"`
	}
	for name, newJob := range map[string]func(*testing.T, *e2e.Brokers, int) *e2e.Job{
		"last in YAML": func(t *testing.T, b *e2e.Brokers, size int) *e2e.Job {
			return e2e.NewJob(t, b, fmt.Sprintf(lastPricesInYAML, size))
		},
		"last in Go": func(t *testing.T, b *e2e.Brokers, size int) *e2e.Job {
			p := engine.New("shop", engine.WithBatching(engine.Batching{MaxRecords: int64(size)}))
			sales := engine.From(p, "records", kafka.New(b.Addrs...).Topics("prices"), codec.JSON[sale]())
			items := engine.GroupBy(sales, func(s sale) string { return s.Item }, "item")
			engine.Aggregate(items, "prices", agg.LastOf("price", func(s sale) int64 { return s.Price }))
			return e2e.GoJob(t, p)
		},
		"flattened events in Go": func(t *testing.T, b *e2e.Brokers, size int) *e2e.Job {
			p := engine.New("shop", engine.WithBatching(engine.Batching{MaxRecords: int64(size)}))
			events := engine.From(p, "records", kafka.New(b.Addrs...).Topics("prices"), debezium.JSON[sale]().Flattened())
			rows := engine.FromTable(engine.Capture(events, "rows", func(s sale) string { return s.Item }, "item"))
			items := engine.GroupRows(rows, func(s sale) string { return s.Item }, "item")
			engine.AggregateRows(items, "prices", engine.Sum("price", func(s sale) int64 { return s.Price }))
			return e2e.GoJob(t, p)
		},
		"flattened events in SQL": func(t *testing.T, b *e2e.Brokers, size int) *e2e.Job {
			return sqlOfPrices(t, b, size, `CREATE TABLE prices (item text PRIMARY KEY, price int)
  WITH (connector = 'kafka', topics = 'prices', format = 'debezium', flattened = true);`)
		},
	} {
		for _, size := range []int{2, 1000} {
			t.Run(fmt.Sprint(name, " ", size), func(t *testing.T) {
				t.Parallel()
				b := e2e.FakeBrokers(t)
				want := sendGrown(b)
				j := newJob(t, b, size)
				j.Run(0)
				j.Holds("prices", want...)
				j.Succeeds("replay", "--verify")
			})
		}
	}
}

func TestAClusterKeepsTheOrderOfMovedKeys(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	want := sendGrown(b)
	j := e2e.NewJob(t, b, fmt.Sprintf(lastPricesInYAML, 1000)+"cluster: {slots: 2}\n")
	j.Start()
	j.AwaitState("prices", want...)
}

func TestAKeyedSinkGetsMovedKeysInOrderAndNoRowIsLate(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	sendGrown(b)
	b.Topic("copy", 1)
	j := sqlOfPrices(t, b, 2, `CREATE TABLE prices (item text NOT NULL, price int, at timestamptz)
  WITH (connector = 'kafka', topics = 'prices', format = 'json', event_time = 'at', lateness = '0s', idle = '1ms');
CREATE TABLE copy WITH (connector = 'kafka', topic = 'copy', key = 'item') AS SELECT item, price FROM prices;
CREATE MATERIALIZED VIEW seconds WITH (emit = 'final') AS
  SELECT window_start, count(*) AS n FROM prices, tumble(at, interval '1 second') GROUP BY 1;
CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM seconds;`)
	j.Run(0, "--drain")
	j.Holds("total", "12")
	values := b.CommittedValues("copy")
	for i, value := range values {
		if isOld := value[len(value)-3:] == "10}"; isOld != (i < 6) || len(values) != 12 {
			t.Fatalf("the sink has %q", values)
		}
	}
}

func TestTheLaterTimestampWinsBetweenTopics(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("prices", 1)
	b.Topic("export", 1)
	j := sqlOfPrices(t, b, 10, `CREATE TABLE prices (item text PRIMARY KEY, price int)
  WITH (connector = 'kafka', topics = 'prices,export', format = 'json');`)
	now := time.Now()
	b.Send(priced("tea", 12, 0, now))
	j.Run(0)
	for _, r := range []*kgo.Record{priced("tea", 10, 0, now.Add(-time.Hour)), priced("jam", 10, 0, now.Add(-time.Hour))} {
		r.Topic = "export"
		b.Send(r)
	}
	j.Run(0)
	j.Holds("prices", "jam,10", "tea,12")
}

const countedPrices = `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
batch: {max_records: %d}
%s
sources:
  records: {kafka: {topics: [%s], group: off}, decode: json, types: {item: string, price: int}}
streams:
  counts: {from: records, steps: [{group_by: [item]}, {aggregate: {n: count()}}]}
`

const addedLastPrices = "  prices: {from: records, steps: [{group_by: [item]}, {aggregate: {price: last(price)}}]}"

func TestAFillIsRefusedIfMovedKeysWereNotMerged(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size   int
		ledger string
		flags  []string
	}{
		"one batch":      {size: 1000},
		"small batches":  {size: 1},
		"trimmed ledger": {size: 1, ledger: "ledger: {retention: {age: 0s, batches: 2}}", flags: []string{"--from-input"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			want := sendGrown(b)
			j := e2e.NewJob(t, b, fmt.Sprintf(countedPrices, c.size, c.ledger, "prices"))
			j.Run(0)
			j.Add(addedLastPrices)
			j.FailsWith(batch.CodeConfiguration, append([]string{"migrate", "--backfill", "prices"}, c.flags...)...).
				Says("the order of the records of source records", "under a new name")

			j.Replace("streams:", "  again: {kafka: {topics: [prices], group: off}, decode: json, types: {item: string, price: int}}\nstreams:")
			j.Replace("prices: {from: records", "prices: {from: again")
			j.Run(0)
			j.Holds("prices", want...)
		})
	}
}

func TestAFillIsRefusedIfAnExportWasReadAfterItsChanges(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("prices", 1)
	b.Topic("snapshot", 1)
	old := priced("tea", 10, 0, time.Now().Add(-time.Hour))
	old.Topic = "snapshot"
	old.Key = nil
	b.Send(old, priced("tea", 12, 0, time.Now()))
	j := e2e.NewJob(t, b, fmt.Sprintf(countedPrices, 1000, "", "prices, snapshot"))
	j.Run(0)
	j.Add(addedLastPrices)
	j.FailsWith(batch.CodeConfiguration, "migrate", "--backfill", "prices").
		Says("records/prices-0 before earlier records of records/snapshot-0").Says("order: arrival")
	j.Replace("topics: [", "order: arrival, topics: [")
	j.Succeeds("migrate", "--backfill", "prices")
}

func TestAFillAcceptsBatchesThatWereMerged(t *testing.T) {
	t.Parallel()
	for _, size := range []int{2, 1000} {
		b := e2e.FakeBrokers(t)
		want := sendGrown(b)
		j := e2e.NewJob(t, b, fmt.Sprintf(lastPricesInYAML, size))
		j.Run(0)
		j.Add("  again: {from: records, steps: [{group_by: [item]}, {aggregate: {latest: last(price)}}]}")
		j.Succeeds("migrate", "--backfill", "again")
		j.Holds("again", want...)
	}
}

func TestAFillAcceptsKeysThatHaveNotMoved(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("prices", 2)
	now := time.Now()
	b.Send(priced("jam", 10, 1, now.Add(-time.Hour)), priced("jam", 11, 1, now), priced("tea", 12, 0, now))
	j := e2e.NewJob(t, b, fmt.Sprintf(countedPrices, 1000, "", "prices"))
	j.Run(0)
	j.Add(addedLastPrices)
	j.Succeeds("migrate", "--backfill", "prices")
	j.Holds("prices", "jam,11", "tea,12")
}

func TestAFillThatNeedsNoOrderAcceptsMovedKeys(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	want := sendGrown(b)
	j := e2e.NewJob(t, b, fmt.Sprintf(countedPrices, 1000, "", "prices"))
	j.Run(0)
	j.Add(addedLastPrices)
	j.Succeeds("migrate", "--start-empty", "prices")
	j.Add("  highest: {from: records, steps: [{group_by: [item]}, {aggregate: {price: max(price)}}]}")
	j.Succeeds("migrate", "--backfill", "highest")
	j.Holds("highest", want...)
}

func TestATableIsFilledByTheTimestampsOfMovedKeys(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	want := sendGrown(b)
	j := sqlOfPrices(t, b, 1000, `CREATE TABLE prices (item text, price int) WITH (connector = 'kafka', topics = 'prices', format = 'json');
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM prices;`)
	j.Run(0)
	j.Replace("item text,", "item text PRIMARY KEY,")
	j.Succeeds("migrate", "--rebuild", "all")
	j.Holds("prices", want...)
}
