package kafka_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const pricesInYAML = `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
batch: {max_records: %d}
sources:
  records:
    kafka: {topics: [prices], group: off}
    decode: json
    types: {price: int, at: timestamp}
    time: {field: at, lateness: 1h}
states:
  prices: {latest: {from: records, key: string(_key), fields: [price]%s}}
`

const pricesInSQL = `SET pipeline = 'shop';
SET connections.kafka.brokers = '%s';
SET batch.max_records = %d;
CREATE TABLE prices (item text PRIMARY KEY, price int) WITH (connector = 'kafka', topics = 'prices', format = 'json');
CREATE MATERIALIZED VIEW copied AS SELECT item, price + 0 AS price FROM prices;
`

type price struct {
	Price int64 `json:"price"`
}

// pricesInGo returns a job with the table prices, on which configure sets the options.
func pricesInGo(t *testing.T, b *e2e.Brokers, size int, configure func(engine.Table[string, price])) *e2e.Job {
	type entry = codec.Entry[string, price]
	p := engine.New("shop", engine.WithBatching(engine.Batching{MaxRecords: int64(size)}))
	records := engine.From(p, "records", kafka.New(b.Addrs...).Topics("prices"), codec.KeyValue(codec.String(), codec.JSON[price]()))
	timed := records.EventTime(func(e entry) time.Time { return time.Unix(e.Value.V.Price, 0) }, time.Hour)
	configure(engine.LatestEntries(timed, "prices"))
	return e2e.GoJob(t, p)
}

// forEachTable runs a test on each kind of table of the topic prices. size limits the ranges of its batches.
func forEachTable(t *testing.T, size int, test func(t *testing.T, b *e2e.Brokers, j *e2e.Job)) {
	type job func(*testing.T, *e2e.Brokers) *e2e.Job
	inYAML := func(options string) job {
		return func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			return e2e.NewJob(t, b, fmt.Sprintf(pricesInYAML, size, options))
		}
	}
	inGo := func(configure func(engine.Table[string, price])) job {
		return func(t *testing.T, b *e2e.Brokers) *e2e.Job { return pricesInGo(t, b, size, configure) }
	}
	for name, newJob := range map[string]job{
		"SQL": func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			return e2e.SQLJob(t, fmt.Sprintf(pricesInSQL, b.Addrs[0], size))
		},
		"YAML":              inYAML(""),
		"YAML with TTL":     inYAML(", ttl: 24h"),
		"YAML with history": inYAML(", history: 24h"),
		"Go":                inGo(func(engine.Table[string, price]) {}),
		"Go with TTL":       inGo(func(table engine.Table[string, price]) { table.TTL(24 * time.Hour) }),
		"Go with history":   inGo(func(table engine.Table[string, price]) { table.History(24 * time.Hour) }),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("prices", 3)
			test(t, b, newJob(t, b))
		})
	}
}

// priced returns a record of the topic prices. It is a tombstone if the price is 0.
func priced(item string, price int, partition int32, at time.Time) *kgo.Record {
	r := &kgo.Record{Topic: "prices", Key: []byte(item), Partition: partition, Timestamp: at}
	if price != 0 {
		r.Value = fmt.Appendf(nil, `{"item":%q,"price":%d,"at":%q}`, item, price, time.Unix(int64(price), 0).UTC().Format(time.RFC3339))
	}
	return r
}

// latestPrices is the model: a key has the last record of the partition with its greatest timestamp.
func latestPrices(records []*kgo.Record, prices map[*kgo.Record]int) (rows []string) {
	newest := map[string]*kgo.Record{}
	for _, r := range records {
		if n := newest[string(r.Key)]; n == nil || r.Timestamp.After(n.Timestamp) {
			newest[string(r.Key)] = r
		}
	}
	for _, item := range slices.Sorted(maps.Keys(newest)) {
		last := 0
		for _, r := range records {
			if string(r.Key) == item && r.Partition == newest[item].Partition {
				last = prices[r]
			}
		}
		if last != 0 {
			rows = append(rows, fmt.Sprintf("%s,%d", item, last))
		}
	}
	return rows
}

func TestTheLaterTimestampWinsBetweenPartitions(t *testing.T) {
	t.Parallel()
	for _, size := range []int{7, 1000} {
		forEachTable(t, size, func(t *testing.T, b *e2e.Brokers, j *e2e.Job) {
			const rounds, perRound = 2, 100
			rng := rand.New(rand.NewPCG(1, uint64(size)))
			start := time.Now().Add(30 * time.Minute) // no tombstone is forgotten before its time
			var all []*kgo.Record
			prices := map[*kgo.Record]int{}
			for i, ms := range rng.Perm(rounds * perRound) {
				price := (i + 1) * min(rng.IntN(4), 1)
				r := priced(fmt.Sprint("item", rng.IntN(30)), price, rng.Int32N(3), start.Add(time.Duration(ms)*time.Millisecond))
				all = append(all, r)
				prices[r] = price
				if len(all)%perRound == 0 {
					b.Send(all[len(all)-perRound:]...)
					j.Run(0)
					j.Holds("prices", latestPrices(all, prices)...)
				}
			}
			j.Succeeds("replay", "--verify")
			j.Succeeds("migrate", "--rebuild", "all")
			j.Holds("prices", latestPrices(all, prices)...)

			// The rebuilt table has its timestamps too.
			for _, r := range all[:10] {
				older := priced(string(r.Key), 999, (r.Partition+1)%3, start.Add(-time.Second))
				all = append(all, older)
				prices[older] = 999
				b.Send(older)
			}
			j.Run(0)
			j.Holds("prices", latestPrices(all, prices)...)
		})
	}
}

// forEachPath runs a test on each other way in which the last records of the topic prices reach the state prices.
func forEachPath(t *testing.T, size int, test func(t *testing.T, b *e2e.Brokers, j *e2e.Job)) {
	type job func(*testing.T, *e2e.Brokers) *e2e.Job
	inYAML := func(rest string) job {
		return func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			return e2e.NewJob(t, b, fmt.Sprintf(`pipeline: shop
connections: {kafka: {brokers: BROKERS}}
batch: {max_records: %d}
sources:
  records: {kafka: {topics: [prices], group: off}, decode: json, types: {item: string, price: int}}
streams:
  seen: {from: records, steps: [{group_by: [price]}, {aggregate: {n: count()}}]}
  %s
`, size, rest))
		}
	}
	type sale struct {
		Item  string `json:"item"`
		Price int64  `json:"price"`
	}
	type sales = engine.Stream[sale]
	itemOf := func(s sale) string { return s.Item }
	priceOf := func(s sale) int64 { return s.Price }
	toTable := func(s sales) {
		entries := engine.Map(s, func(s sale) codec.Entry[string, price] {
			e := codec.Entry[string, price]{Key: s.Item}
			e.Value.V.Price = s.Price
			e.Value.Valid = true
			return e
		})
		engine.LatestEntries(entries, "prices")
	}
	toDedup := func(s sales) {
		engine.AggregateRows(engine.GroupRows(engine.DedupLast(s, "last", itemOf), itemOf, "item"), "prices", engine.Sum("price", priceOf))
	}
	inGo := func(through func(sales) sales, to func(sales)) job {
		return func(t *testing.T, b *e2e.Brokers) *e2e.Job {
			p := engine.New("shop", engine.WithBatching(engine.Batching{MaxRecords: int64(size)}))
			to(through(engine.From(p, "records", kafka.New(b.Addrs...).Topics("prices"), codec.JSON[sale]())))
			return e2e.GoJob(t, p)
		}
	}
	unique := func(s sales) sales { return engine.Dedup(s, "unique", priceOf) }
	shuffled := func(s sales) sales { return s.Shuffle(4) }
	lookedUp := func(s sales) sales {
		return engine.Lookup(s, engine.Latest(s, "seen", priceOf), priceOf, func(s sale, _ *sale) sale { return s })
	}
	throughSteps := func(steps string) job {
		return inYAML("passed: {from: records, steps: [" + steps + "]}\n" +
			"states: {prices: {latest: {from: passed, key: item, fields: [price]}}}")
	}
	const (
		keepLast = "{dedup: {by: [item], keep: last}}, {group_by: [item]}, {aggregate: {price: sum(price)}}"
		lookup   = "{lookup: {state: seen, key: price, as: s}}, {filter: s.n > 0}"
	)
	for name, newJob := range map[string]job{
		"YAML keep last":           inYAML("prices: {from: records, steps: [" + keepLast + "]}"),
		"YAML lookup, keep last":   inYAML("prices: {from: records, steps: [" + lookup + ", " + keepLast + "]}"),
		"YAML lookup, table":       throughSteps(lookup),
		"YAML dedup, table":        throughSteps("{dedup: {by: [price]}}"),
		"YAML repartition, table":  throughSteps("{repartition: {into: 4}}"),
		"Go DedupLast":             inGo(func(s sales) sales { return s }, toDedup),
		"Go Shuffle and DedupLast": inGo(shuffled, toDedup),
		"Go Shuffle and table":     inGo(shuffled, toTable),
		"Go Dedup and table":       inGo(unique, toTable),
		"Go Lookup and table":      inGo(lookedUp, toTable),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("prices", 3)
			test(t, b, newJob(t, b))
		})
	}
}

func TestTheLaterTimestampWinsInADedupAndAfterOtherStages(t *testing.T) {
	t.Parallel()
	for _, size := range []int{7, 1000} {
		forEachPath(t, size, func(t *testing.T, b *e2e.Brokers, j *e2e.Job) {
			rng := rand.New(rand.NewPCG(1, uint64(size)))
			start := time.Now()
			var all []*kgo.Record
			prices := map[*kgo.Record]int{}
			for i, ms := range rng.Perm(150) {
				r := priced(fmt.Sprint("item", rng.IntN(15)), i+1, rng.Int32N(3), start.Add(time.Duration(ms)*time.Millisecond))
				all = append(all, r)
				prices[r] = i + 1
			}
			b.Send(all[:100]...)
			j.Run(0)
			j.Holds("prices", latestPrices(all[:100], prices)...)
			j.Succeeds("replay", "--verify")
			j.Succeeds("migrate", "--rebuild", "all")
			b.Send(all[100:]...)
			j.Run(0)
			j.Holds("prices", latestPrices(all, prices)...)
		})
	}
}

func TestKeepLastPassesNullKeysWhateverTheirTimestamps(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("prices", 2)
	j := e2e.NewJob(t, b, `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
sources:
  records: {kafka: {topics: [prices], group: off}, decode: json, types: {id: string, price: int}}
streams:
  total: {from: records, steps: [{dedup: {by: [id], keep: last}}, {aggregate: {price: sum(price)}}]}
`)
	now := time.Now()
	b.Send(priced("tea", 1, 0, now), priced("tea", 2, 1, now.Add(-time.Second)))
	j.Run(0)
	j.Holds("total", "3")
}

func TestTimestampsFollowTheirDedup(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("prices", 2)
	j := e2e.NewJob(t, b, `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
sources:
  records: {kafka: {topics: [prices], group: off}, decode: json, types: {item: string, price: int}}
streams:
  total: {from: records, steps: [{dedup: {by: [item], keep: last}}, {aggregate: {price: sum(price)}}]}
`)
	now := time.Now()
	b.Send(priced("tea", 2, 0, now))
	j.Run(0)
	j.Replace("total: {from", "costs: {from")
	j.Succeeds("migrate", "--rename", "total=costs")
	b.Send(priced("tea", 1, 1, now.Add(-time.Second)))
	j.Run(0)
	j.Holds("costs", "2")
	j.Replace("{dedup: {by: [item], keep: last}}, ", "")
	j.Succeeds("migrate", "--rebuild", "costs")
	j.Run(0)
	j.Holds("costs", "3")
}

func TestATombstoneIsKeptUntilAllPartitionsAreReadPastIt(t *testing.T) {
	t.Parallel()
	forEachTable(t, 1, func(t *testing.T, b *e2e.Brokers, j *e2e.Job) {
		at := func(hour int) time.Time { return time.Now().Add(time.Duration(hour-12) * time.Hour) }
		b.Send(priced("tea", 0, 1, at(6)))
		b.Send(priced("jam", 1, 0, at(1)), priced("jam", 2, 0, at(2)), priced("jam", 3, 0, at(3)), priced("tea", 4, 0, at(4)))
		j.Run(0)
		j.Holds("prices", "jam,3")

		// A batch that leaves all partitions at their ends drops the tombstone, so it no longer outranks anything.
		b.Send(priced("jam", 5, 0, at(7)))
		j.Run(0)
		b.Send(priced("tea", 6, 0, at(5)))
		j.Run(0)
		j.Holds("prices", "jam,5", "tea,6")
		j.Succeeds("replay", "--verify")
	})
}

func TestOfEqualTimestampsTheLastOneReadWins(t *testing.T) {
	t.Parallel()
	forEachTable(t, 10, func(t *testing.T, b *e2e.Brokers, j *e2e.Job) {
		now := time.Now()
		for price, partition := range []int32{2, 0} {
			b.Send(priced("tea", price+1, partition, now))
			j.Run(0)
		}
		j.Holds("prices", "tea,2")
	})
}

func TestTimestampsFollowTheirTable(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("prices", 3)
	j := e2e.NewJob(t, b, fmt.Sprintf(pricesInYAML, 10, ""))
	now := time.Now()
	earlier := now.Add(-time.Second)
	b.Send(priced("jam", 2, 1, now), priced("tea", 2, 1, now), priced("gin", 0, 1, now.Add(time.Minute)))
	j.Run(0)
	j.Replace("prices: {latest", "costs: {latest")
	j.Succeeds("migrate", "--rename", "prices=costs")
	j.Must(0, "state", "delete", "costs", "jam", "--yes")
	b.Send(priced("jam", 1, 0, earlier), priced("tea", 1, 0, earlier), priced("gin", 1, 0, earlier))
	j.Run(0)
	j.Holds("costs", "jam,1", "tea,2")
}

func TestAClusterGoesByTimestamps(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("prices", 3)
	j := e2e.NewJob(t, b, fmt.Sprintf(pricesInYAML, 10, "")+"cluster: {slots: 2}\n")
	now := time.Now()
	earlier := now.Add(-time.Second)
	b.Send(priced("jam", 2, 0, now), priced("jam", 1, 1, earlier), priced("tea", 0, 0, now), priced("gin", 2, 0, now))
	j.Start()
	j.AwaitState("prices", "gin,2", "jam,2")
	b.Send(priced("tea", 1, 2, earlier), priced("gin", 1, 2, earlier), priced("rum", 1, 2, now))
	j.AwaitState("prices", "gin,2", "jam,2", "rum,1")
}

// The versions of the old partition are read after those of the new one.
func TestOvertakenRecordsAreEarlierVersions(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("prices", 3)
	b.Topic("sales", 1)
	j := e2e.NewJob(t, b, fmt.Sprintf(pricesInYAML, 10, ", history: 24h")+`streams:
  sold:
    from: sales
    steps:
      - lookup: {state: prices, key: item, as: p, as_of: at}
      - set: {second: unix_ms(at), price: p.price ?? 0}
      - group_by: [second, price]
      - aggregate: {n: count()}
`)
	j.Replace("states:", "  sales: {kafka: {topics: [sales], group: off}, decode: json, types: {item: string, at: timestamp}, "+
		"time: {field: at, lateness: 1h}}\nstates:")
	b.Send(priced("tea", 30, 0, time.Unix(30, 0)))
	b.Send(priced("tea", 10, 1, time.Unix(10, 0)), priced("tea", 0, 1, time.Unix(20, 0)))
	for _, second := range []int{15, 25, 35} {
		b.Produce("sales", fmt.Sprintf(`{"item":"tea","at":"1970-01-01T00:00:%dZ"}`, second))
	}
	j.Run(0, "--drain")
	j.Holds("prices", "tea,30")
	j.Holds("sold", "15000,10,1", "25000,0,1", "35000,30,1")
}
